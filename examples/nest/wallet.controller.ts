// Any pod takes a debit, and a repeat with the same Idempotency-Key debits nothing.
import { BadRequestException, Controller, Get, Post, Req, Res, ServiceUnavailableException } from '@nestjs/common'
import type { Request, Response } from 'express'
import { Accounts } from './accounts.js'

@Controller()
export class WalletController {
  constructor(private readonly accounts: Accounts) {}

  // With `@Res()` Nest leaves the answer to this method, and so to `forward`.
  @Post('debits')
  async debit(@Req() request: Request, @Res() response: Response) {
    const { account, amount } = request.body ?? {}
    const id = request.get('Idempotency-Key')
    if (typeof account !== 'string' || !Number.isSafeInteger(amount) || amount <= 0 || !id || id.length > 255)
      throw new BadRequestException(
        'Send an account, a whole amount above 0, and an Idempotency-Key of 1 to 255 characters',
      )
    if (await this.accounts.fleet.forward(account, request, response)) return
    response.status(200).json(await this.accounts.debit(account, amount, id))
  }

  @Get('ready')
  ready() {
    if (!this.accounts.fleet.health().hasJoined) throw new ServiceUnavailableException()
  }
}
