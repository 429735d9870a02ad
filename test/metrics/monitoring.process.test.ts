/** The page, the alert rules and the dashboard, as Prometheus's own `promtool` reads them. */
import { readFileSync } from 'node:fs'
import { Registry } from 'prom-client'
import { expect, test, vi } from 'vitest'
import { internalsOf } from '../../src/client/internals.js'
import { internalsOfFleet } from '../../src/fleet/internals.js'
import { collectMetrics } from '../../src/metrics/index.js'
import { MemoryNetwork } from '../../src/testing/memory-network.js'
import { defineAccount, script } from '../entities/accounts.js'
import { join, open } from '../fleet/members.js'
import { member } from '../fleet/partitions/pods.js'
import { copy, lead } from '../fleet/shards/leaders.js'
import { splitTableOf, unquoted } from '../project/docs/pages.js'
import { describeUnless } from '../support/describe-unless.js'
import { createTopics, openTransaction } from '../support/input-topic.js'
import { clock, record, useCluster, withOrders } from '../support/memory.js'
import { projectPath } from '../support/project-root.js'
import { missingPromtool, promtool, rulesPath, testRules } from './promtool.js'
import { scrape } from './scrape.js'

interface Dashboard {
  readonly templating: { readonly list: readonly { readonly name: string }[] }
  readonly panels: readonly { readonly targets: readonly { readonly expr: string; readonly legendFormat: string }[] }[]
}

const dashboardText = readFileSync(projectPath('examples/monitoring/dashboard.json'), 'utf8')
const dashboard: Dashboard = JSON.parse(dashboardText)
const captures = (text: string, pattern: RegExp) => new Set([...text.matchAll(pattern)].map(([, name]) => name))

/** Each alert with the values of one series, a minute apart, for which it fires after 20 minutes, and for which it never does. */
const alerts = [
  ['MandateNoLeader', 'mandate_held{role="r"}', '1x15 0x4', '1x15 0 0 1 1 1'],
  ['MandateUnhealthy', 'mandate_healthy{role="r"}', '1x15 0x4', '1x15 0 0 1 1 1'],
  ['MandateFleetUnhealthy', 'mandate_fleet_healthy{fleet="tenants"}', '1x15 0x4', '1x15 0 0 1 1 1'],
  ['MandateLeaderFlapping', 'mandate_losses_total{role="r",reason="fenced"}', '0x15 1 2 3 4 4', '9x15 0 1 2 2 2'],
  ['MandateLeaderFailing', 'mandate_failed_terms_total{role="r",reason="error"}', '0x15 1 2 3 4 4', '0x15 1 2 3 3 3'],
  ['MandateLeaderRestarting', 'mandate_term{role="r"}', '1x15 2 3 4 4 4', '1x15 2 3 3 3 3'],
  ['MandateJobFailing', 'mandate_runs_total{role="job",outcome="failed",reason="none"}', '0x15 1 2 3 4 5', '3x20'],
  ['MandateRenewalsLate', 'mandate_late_renewals_total{role="r"}', '0x15 1 2 3 3 3', '0x15 1 2 2 2 2'],
  [
    'MandateWritesFailing',
    'mandate_guarded_writes_total{role="r",outcome="commit_unknown"}',
    '0+10x20',
    '0+1x5 500+1x14',
  ],
  ['MandateCommitUnknown', 'mandate_guarded_writes_total{role="r",outcome="commit_unknown"}', '0x15 1x4', '1x20'],
  ['MandateRunOverdue', 'mandate_run_overdue{role="job"}', '0x15 1x4', '0x15 1 1 0 0 0'],
  ['MandateMemberStranded', 'mandate_fleet_stranded{fleet="tenants"}', '0x9 1x10', '0x17 1x2'],
  ['MandateEntityUnserved', 'mandate_fleet_oldest_unserved_seconds{fleet="tenants"}', '0x15 20+60x4', '5x15 40 0x3'],
  [
    'MandateShardHeldUp',
    'mandate_shard_readers_waiting{fleet="billing",reason="open-transaction"}',
    '0x10 1x9',
    '0x10 1x2 0x6',
  ],
  ['MandateMessageFailing', 'mandate_fleet_stuck_entity{fleet="wallets",entity="acme"}', '_x15 1x5', '_x15 1 1 stale'],
  [
    'MandateMessagesOverdue',
    'mandate_fleet_oldest_due_message_seconds{fleet="wallets"}',
    '0x10 30+60x9',
    '0x10 90 150 30x7',
  ],
  ['MandateDeadLetters', 'mandate_feed_dead_letters_total{fleet="called",topic="out"}', '_x15 3x5', '0x20'],
  ['MandatePausedBacklog', 'mandate_fleet_paused_backlog{fleet="called",entity="bob"}', '_x15 9x5', '_x15 9 9 stale'],
] as const

const firstTerm = 'mandate_acquisitions_total{role="r",outcome="won"}'

useCluster(withOrders)

/** A registry in which every metric has a series. */
async function busyRegistry(): Promise<Registry> {
  const registry = new Registry()
  const pod = await join('a')
  collectMetrics({ client: pod.client, registry })
  await clock.settle((await open(pod)).send(record('1')))
  for (const role of ['r', 'a "quoted" \\ rôle'])
    await clock.settle((await clock.settle(pod.client.acquire(role))).renew())
  const durable = await member('durable', { receive: () => Promise.reject(new Error('Broken')) })
  collectMetrics({ client: durable.client, registry })
  await clock.settle((await open(pod)).send(durable.fleet.message('acme', 1)))
  new MemoryNetwork().attach(pod.client)
  const called = await clock.settle(defineAccount({ name: 'called' }).serve({ client: pod.client }))
  await clock.settle(called.get('carol').deposit(1))
  internalsOfFleet(called.fleet).participation.maxDue = 2
  await clock.settle(
    (await open(pod)).send(
      defineAccount({ name: 'called' })
        .message('bob')
        .run(script((_, turn) => turn.postpone())),
    ),
  )
  createTopics(1)
  void called.feed('out', () => undefined, { deadLetters: 'orders' })
  for (const observer of internalsOf(pod.client).services.diagnostics.observers) observer.refusedCall?.('signature')
  await openTransaction('other', { partition: 0, values: ['1'] })
  collectMetrics({ client: lead('reader', 1, copy).client, registry })
  void pod.client.schedule('job', '*/5 * * * * *', async () => {})
  // The parser of cron loads in real time.
  await vi.dynamicImportSettled()
  await clock.advance(20_000)
  return registry
}

/** Asserts for each query whether it finds anything, after 20 minutes of the series under the alert rules. */
function expectFound(series: Readonly<Record<string, string>>, queries: readonly string[], isFound: boolean): void {
  testRules({
    interval: '1m',
    input_series: Object.entries(series).map(([name, values]) => ({
      series: name.replace('{', name.includes('instance=') ? '{job="app",' : '{job="app",instance="a",'),
      values,
    })),
    promql_expr_test: queries.map((query) => ({
      expr: `group(${query})`,
      eval_time: '20m',
      exp_samples: isFound ? [{ labels: '{}', value: 1 }] : [],
    })),
  })
}

test('the dashboard and the documentation have every metric, and no other', async () => {
  const metrics = await (await busyRegistry()).getMetricsAsJSON()
  expect(captures(dashboardText, /(mandate_\w+?)(?:_bucket|_sum|_count)?\b/g)).toEqual(
    new Set(metrics.map(({ name }) => name)),
  )
  const told = splitTableOf('docs/operations/metrics.md', '## The metrics').map(([name, labels]) => [
    unquoted(name),
    unquoted(labels),
  ])
  const labelled = metrics.map(({ name, values }) => [name, Object.keys(values.at(-1)?.labels ?? {}).join(', ')])
  expect(Object.fromEntries(told)).toEqual(Object.fromEntries(labelled))
})

test('the dashboard defines the variables that it uses', () => {
  expect(captures(dashboardText, /\$\{?([a-z]+)/g)).toEqual(new Set(dashboard.templating.list.map(({ name }) => name)))
})

describeUnless(missingPromtool, 'promtool', () => {
  test("parses the page, and finds Prometheus's conventions kept", async () => {
    promtool(['check', 'metrics'], await (await busyRegistry()).metrics())
  })

  test('fires no alert for failed attempts that are retried', () => {
    expectFound(
      { 'mandate_runs_total{role="job",outcome="failed",reason="retried"}': '0x15 1 2 3 4 4' },
      ['ALERTS'],
      false,
    )
  })

  test.each([
    ['is paused', '0x5 1x14', false],
    ['is paused, through a failover', '0x5 1x10 stale _ 1 1', false],
    ['was resumed', '0x5 1x5 0x8', true],
  ])('judges a failed run and a long one of a job that %s', (_, paused, fires) => {
    const series = {
      'mandate_job_paused{role="job"}': paused,
      'mandate_job_paused{role="job",instance="standby"}': '0x20',
      'mandate_job_paused{role="other"}': '1x20',
      'mandate_runs_total{role="job",outcome="failed",reason="none"}': '0x7 1x12',
      'mandate_runs_total{role="job",outcome="skipped",reason="paused"}': '0+1x20',
      'mandate_run_overdue{role="job"}': paused.includes('stale') ? '0x20' : '0x7 1x12',
    }
    const names = ['MandateJobFailing', 'MandateRunOverdue']
    const firing = names.map((name) => `ALERTS{alertname="${name}",alertstate="firing"}`)
    expectFound(series, fires ? firing : ['max_over_time(ALERTS[20m])'], fires)
  })

  test('finds real series for every query of the dashboard, with the labels of its legend', async () => {
    const series = Object.keys(await scrape(await busyRegistry())).map((name) => [
      name.includes('{') ? name : `${name}{}`,
      '0+1x20',
    ])
    const queries = dashboard.panels
      .flatMap(({ targets }) => targets)
      .flatMap(({ expr, legendFormat }) => {
        const query = expr
          .replaceAll('$__rate_interval', '5m')
          .replaceAll(/\$(?:cluster|namespace)/g, '.*')
          .replaceAll(/\$\w+/g, '.+')
        return [...captures(legendFormat, /\{\{(\w+)\}\}/g)].map((label) => `(${query}) unless on (${label}) vector(1)`)
      })
    expect(queries.length).toBeGreaterThan(dashboard.panels.length)
    expectFound(Object.fromEntries(series), queries, true)
  })

  test('accepts the rules, each of which has a case here on a real series', async () => {
    promtool(['check', 'rules', rulesPath])
    expect(captures(readFileSync(rulesPath, 'utf8'), /alert: (\w+)/g)).toEqual(new Set(alerts.map(([name]) => name)))
    expect(Object.keys(await scrape(await busyRegistry()))).toEqual(
      expect.arrayContaining(alerts.map(([, series]) => series)),
    )
  })

  test.each(alerts)('fires %s in trouble, and only then', (name, series, trouble, ordinary) => {
    const usual = {
      [firstTerm]: '1x20',
      'mandate_held{role="r",instance="standby"}': '0x20',
      'mandate_guarded_writes_total{role="r",outcome="committed"}': '0+100x20',
      'mandate_guarded_writes_total{role="r",outcome="error"}': '0+20x20',
    }
    const firing = `ALERTS{alertname="${name}",alertstate="firing"}`
    expectFound({ ...usual, [series]: trouble }, [firing], true)
    expectFound({ ...usual, [series]: ordinary }, [`max_over_time(${firing}[20m])`], false)
  })

  test.each(['namespace', 'cluster'])(
    'fires every alert for the %s in trouble, and not for another of the same job',
    (label) => {
      const at = (place: string, series: string): string => series.replace('{', `{${label}="${place}",`)
      const series: Record<string, string> = Object.fromEntries(
        alerts.flatMap(([name, series, trouble, ordinary]) => [
          [at(name, series), trouble],
          [at('staging', series), ordinary],
        ]),
      )
      for (const place of ['MandateLeaderRestarting', 'staging']) series[at(place, firstTerm)] = '1x20'
      series[at('staging', 'mandate_guarded_writes_total{role="r",outcome="committed"}')] = '0+100000x20'
      expectFound(
        series,
        alerts.map(([name]) => at(name, `ALERTS{alertname="${name}",alertstate="firing"}`)),
        true,
      )
      expectFound(series, [at('staging', 'ALERTS{alertstate="firing"}')], false)
    },
  )
})
