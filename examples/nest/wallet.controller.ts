// Any pod takes a debit, and a repeat with the same Idempotency-Key debits nothing.
import { Controller, Get, HttpCode, HttpException, Post, Req, ServiceUnavailableException } from '@nestjs/common'
import type { Request } from 'express'
import { Accounts } from './accounts.js'

@Controller()
export class WalletController {
  constructor(private readonly accounts: Accounts) {}

  @Post('debits')
  @HttpCode(200)
  async debit(@Req() request: Request) {
    const { account, amount } = request.body ?? {}
    const id = request.get('Idempotency-Key')
    if (typeof account !== 'string' || !Number.isSafeInteger(amount) || amount <= 0 || !id)
      throw new HttpException('Send an account, a whole amount above 0, and an Idempotency-Key', 400)
    const result = await this.accounts.debit(account, amount, id)
    if (result.error) throw new HttpException(result.error, 402)
    return result
  }

  @Get('ready')
  ready() {
    if (!this.accounts.entities?.fleet.health().hasJoined) throw new ServiceUnavailableException()
  }
}
