/**
 * Entities with typed methods and a state in Kafka. A call is routed to the entity's owner, retried, and applied once.
 *
 * Start with {@link defineEntity}.
 *
 * @module mandate/entities
 */

export { connect, defineEntity } from './define.js'
export type {
  CallOptions,
  Checked,
  ConnectOptions,
  Entities,
  EntitiesOf,
  EntityDefinition,
  EntityInbox,
  EntityOptions,
  FailedMethod,
  FailedMethodOf,
  InputOf,
  InputWithoutType,
  JsonPart,
  MethodTurn,
  MigrationsTo,
  MigrationTo,
  ServedEntities,
  ServeOptions,
  ShapeBefore,
  Stub,
  TimerBody,
} from './types.js'
