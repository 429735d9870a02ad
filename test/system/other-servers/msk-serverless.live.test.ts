import { promisesBehind } from './behind.js'

// Its requests of transactions are Kafka's own, and these two suites fence a writer too.
promisesBehind('msk-serverless', ['fleet', 'shards'])
