// The module, with the filter that turns the library's errors into statuses.
import { ArgumentsHost, Catch, HttpException, Module } from '@nestjs/common'
import { APP_FILTER, BaseExceptionFilter } from '@nestjs/core'
import type { Response } from 'express'
import { httpErrorOf, isCoordinationError } from 'mandate'
import { Accounts } from './accounts.js'
import { WalletController } from './wallet.controller.js'

/** 503 means "no effect" and 502 "unknown". After both the caller repeats with the same key. */
@Catch()
class CoordinationFilter extends BaseExceptionFilter {
  override catch(error: unknown, host: ArgumentsHost) {
    const { status, headers } = httpErrorOf(error)
    if (!isCoordinationError(error) || status === 500) return super.catch(error, host)
    host.switchToHttp().getResponse<Response>().set(headers)
    super.catch(new HttpException(status < 500 ? error.message : error.code, status), host)
  }
}

@Module({
  controllers: [WalletController],
  providers: [Accounts, { provide: APP_FILTER, useClass: CoordinationFilter }],
})
export class WalletModule {}
