// The module, with the filter that turns the library's errors into statuses.
import { ArgumentsHost, Catch, HttpException, Module } from '@nestjs/common'
import { APP_FILTER, BaseExceptionFilter } from '@nestjs/core'
import type { Response } from 'express'
import { isCoordinationError } from 'mandate'
import { Accounts } from './accounts.js'
import { WalletController } from './wallet.controller.js'

const passing = ['TRANSACTION_ABORTED', 'TRANSPORT', 'CLOSED', 'LEASE_EXPIRED', 'FENCED', 'SUPERSEDED', 'NOT_OWNER']

/** As from `forward`, 503 means "no effect" and 502 "unknown". After both the caller repeats with the same key. */
@Catch()
class CoordinationFilter extends BaseExceptionFilter {
  override catch(error: unknown, host: ArgumentsHost) {
    if (isCoordinationError(error, 'CONFIG') && error.option === 'fingerprint')
      return super.catch(new HttpException('The Idempotency-Key was used for another request', 422), host)
    if (isCoordinationError(error, 'COMMIT_UNKNOWN')) return super.catch(new HttpException(error.code, 502), host)
    if (!isCoordinationError(error) || !passing.includes(error.code)) return super.catch(error, host)
    host.switchToHttp().getResponse<Response>().set('Retry-After', '1')
    super.catch(new HttpException(error.code, 503), host)
  }
}

@Module({
  controllers: [WalletController],
  providers: [Accounts, { provide: APP_FILTER, useClass: CoordinationFilter }],
})
export class WalletModule {}
