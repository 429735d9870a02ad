/** The exit notice on one broker. This file also runs on the oldest and the newest Kafka. */
import { describeOnBothVersions } from '../../support/kafka-suites.js'
import { exitCases } from './exit-cases.js'

describeOnBothVersions('the exit notice', exitCases)
