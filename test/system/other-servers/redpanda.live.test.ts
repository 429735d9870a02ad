import { promisesBehind } from './behind.js'

promisesBehind('redpanda', ['deposed', 'fleet', 'shards'])
