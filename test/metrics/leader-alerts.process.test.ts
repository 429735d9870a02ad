/**
 * The alerts on leaders and jobs, judged by `promtool` on the series of whole services over hours.
 * `alerts.live.test.ts` has real processes.
 */
import { test } from 'vitest'
import { describeUnless } from '../support/describe-unless.js'
import { projectPath } from '../support/project-root.js'
import { missingPromtool, rulesPath, testRules } from './promtool.js'

const scrapeSeconds = 15
const won = 'mandate_acquisitions_total{outcome="won"}'
const threw = 'mandate_failed_terms_total{reason="error"}'
const abandoned = 'mandate_failed_terms_total{reason="abandoned"}'
const done = 'mandate_runs_total{outcome="done"}'
const failed = 'mandate_runs_total{outcome="failed"}'
const started = 'mandate_start_time_seconds{}'

interface Process {
  readonly instance: string
  readonly startedAt: number
  readonly counters: Record<string, number>
}

/** The replicas of one role, and what scrapes have seen of them. The first replica is at the head of the queue. */
class Service {
  readonly series = new Map<string, (number | undefined)[]>()
  seconds = 0
  /** False: no process has the gauges of the role. */
  isInElection = true
  readonly #role: string
  readonly #queue: Process[] = []
  #term: number | undefined
  #started = 0

  constructor(replicas: number, role = 'r') {
    this.#role = role
    while (this.#queue.length < replicas) this.#start()
    this.elect()
  }

  elect(): this {
    this.#term = this.seconds + 1
    return this.count(won)
  }

  count(counter: string): this {
    const { counters } = this.#queue[0] as Process
    counters[counter] = (counters[counter] ?? 0) + 1
    return this
  }

  /** The leader goes to the end of the queue. */
  resign(): this {
    this.#term = undefined
    this.#queue.push(...this.#queue.splice(0, 1))
    return this
  }

  /** The leader's process ends, and a new one starts. */
  restart(label: 'same instance' | 'new instance'): this {
    this.#term = undefined
    const ended = this.#queue.shift()
    this.#start(label === 'same instance' ? ended?.instance : undefined)
    return this
  }

  wait(seconds: number): this {
    for (const end = this.seconds + seconds; this.seconds < end; this.seconds++)
      if (this.seconds % scrapeSeconds === 0) this.#scrape()
    return this
  }

  /** Time passes, and Prometheus does not scrape the service. */
  waitUnseen(seconds: number): this {
    this.seconds += seconds
    return this
  }

  repeat(minutes: number, step: (service: this) => unknown): this {
    for (const end = this.seconds + minutes * 60; this.seconds < end; ) step(this)
    return this
  }

  /** The worst deploy: it always replaces the leader. */
  deploy(label: 'same instance' | 'new instance', resigns = true): this {
    for (let left = this.#queue.length; left > 0; left--) {
      this.restart(label)
      if (!resigns) this.wait(30).count(abandoned)
      this.elect().wait(30)
    }
    return this
  }

  #start(instance = `pod-${this.#started++}`): void {
    this.#queue.push({
      instance,
      startedAt: this.seconds,
      counters: { [won]: 0, [threw]: 0, [abandoned]: 0, [done]: 0, [failed]: 0 },
    })
  }

  #scrape(): void {
    for (const [place, { instance, startedAt, counters }] of this.#queue.entries()) {
      const term = place === 0 ? this.#term : undefined
      const always = { ...counters, [started]: startedAt }
      const gauges = { 'mandate_held{}': Number(term !== undefined), 'mandate_term{}': term }
      for (const [name, value] of Object.entries({ ...always, ...(this.isInElection && gauges) })) {
        const role = name === started ? '' : `role="${this.#role}",`
        const series = name.replace('{', `{job="app",${role}instance="${instance}",`)
        const values = this.series.get(series) ?? []
        values[this.seconds / scrapeSeconds] = value
        this.series.set(series, values)
      }
    }
  }
}

/** A series that a scrape lacks is stale from then on. */
function valuesOf(values: readonly (number | undefined)[]): string {
  const all = [...values, undefined]
  return all.map((value, index) => value ?? (all[index - 1] === undefined ? '_' : 'stale')).join(' ')
}

/** Expects exactly these alerts at the end of the story. With none, no alert may have fired at any time. */
function expectAlerts(
  service: Service,
  alerts: readonly string[],
  { path = rulesPath, ever = alerts.length === 0 } = {},
): void {
  const firing = 'ALERTS{alertstate="firing"}'
  const check = {
    expr: `group by (alertname, role) (${ever ? `max_over_time(${firing}[1d])` : firing})`,
    eval_time: `${service.seconds - scrapeSeconds}s`,
    exp_samples: alerts.map((labels) => ({ labels, value: 1 })),
  }
  const input_series = [...service.series].map(([series, values]) => ({ series, values: valuesOf(values) }))
  // Once a minute, the rules could meet only the gaps between short terms. In long stories, more often is too slow.
  const evaluatesEvery = service.seconds < 1_200 && path === rulesPath ? '15s' : '1m'
  testRules({ interval: `${scrapeSeconds}s`, input_series, promql_expr_test: [check] }, path, evaluatesEvery)
}

const alert = (name: string, role = 'r'): string => `{alertname="Mandate${name}",role="${role}"}`
const labels = ['same instance', 'new instance'] as const

describeUnless(missingPromtool, 'the alerts', () => {
  const crashLoops = [
    [1, 20, 5],
    [2, 20, 5],
    [5, 20, 7],
    [30, 20, 7],
    [1, 600, 50],
    [3, 600, 50],
    [30, 300, 40],
  ] as const
  for (const label of labels) {
    test.each(crashLoops)(
      `fire for %i replicas whose leader crashes after %i s, within %i min (${label})`,
      (replicas, seconds, minutes) => {
        const service = new Service(replicas)
        service.repeat(minutes, () => service.wait(seconds).restart(label).wait(30).count(abandoned).elect())
        expectAlerts(service, [alert('LeaderRestarting')])
      },
    )

    test.each([
      [1, 20, 3],
      [2, 20, 3],
      [5, 20, 6],
      [2, 300, 55],
    ])(
      `fire for %i replicas whose leader resigns and exits after %i s, within %i min (${label})`,
      (replicas, seconds, minutes) => {
        const service = new Service(replicas).repeat(minutes, (one) => one.wait(seconds).restart(label).elect())
        expectAlerts(service, [alert('LeaderRestarting')])
      },
    )

    test.each([1, 2, 5, 20])(`are silent through a deploy of %i replicas and its rollback (${label})`, (replicas) => {
      expectAlerts(new Service(replicas).wait(60).deploy(label).deploy(label).wait(600), [])
    })

    test(`fire for a run that fails before the first scrape, as that of the night before did (${label})`, () => {
      const service = new Service(1)
        .wait(60)
        .count(failed)
        .wait(4 * 3_600)
      expectAlerts(service.restart(label).elect().count(failed).wait(180), [alert('JobFailing')])
      expectAlerts(service.wait(3 * 3_600), [], { ever: false })
    })

    test(`end when a run succeeds before the first scrape (${label})`, () => {
      const service = new Service(1)
        .wait(60)
        .count(done)
        .wait(4 * 3_600)
        .count(failed)
        .wait(180)
      expectAlerts(service.restart(label).elect().count(done).wait(90), [], { ever: false })
    })

    test(`are silent for a restart long after a failed run (${label})`, () => {
      const service = new Service(1)
        .count(failed)
        .waitUnseen(4 * 3_600)
        .wait(600)
      expectAlerts(service.restart(label).elect().wait(600), [])
    })

    test(`are silent through a deploy of five replicas that do not resign (${label})`, () => {
      expectAlerts(new Service(5).wait(60).deploy(label, false).wait(600), [])
    })

    test(`are silent through a deploy every 20 minutes (${label})`, () => {
      expectAlerts(
        new Service(5).repeat(120, (one) => one.wait(1_050).deploy(label)),
        [],
      )
    })
  }

  test.each([
    [1, 20, 3],
    [5, 20, 3],
    [3, 600, 45],
  ])('fire for %i replicas whose function throws after %i s, within %i min', (replicas, seconds, minutes) => {
    const service = new Service(replicas).repeat(minutes, (one) => one.wait(seconds).count(threw).resign().elect())
    expectAlerts(service, [alert('LeaderFailing')])
  })

  test('say that nobody leads if each function throws at once', () => {
    const service = new Service(2).repeat(5, (one) => one.count(threw).resign().wait(5).elect())
    expectAlerts(service, [alert('LeaderFailing'), alert('NoLeader')])
  })

  test('end within 25 minutes of the last failure', () => {
    const service = new Service(2)
      .repeat(10, (one) => one.wait(20).count(threw).resign().elect())
      .repeat(10, (one) => one.wait(20).restart('new instance').count(abandoned).elect())
    expectAlerts(service, [alert('LeaderFailing'), alert('LeaderRestarting')])
    expectAlerts(service.wait(25 * 60), [], { ever: false })
  })

  test.each([
    ['see each holder', (one: Service) => one.wait(2).resign().elect()],
    ['miss each holder', (one: Service) => one.resign().wait(2).elect()],
  ])('are silent for a busy lock, if the scrapes %s', (_, step) => {
    expectAlerts(new Service(4).repeat(20, step).deploy('new instance').repeat(50, step), [])
  })

  test('are silent for a busy lock whose holder has crashed once', () => {
    const service = new Service(3).wait(20).restart('same instance').wait(30).count(abandoned).elect()
    expectAlerts(
      service.repeat(70, (one) => one.wait(2).resign().elect()),
      [],
    )
  })

  test('are silent for a migration that returns in each replica', () => {
    const service = new Service(5)
    for (let left = 4; left > 0; left--) service.wait(20).resign().elect()
    service.wait(20).isInElection = false
    expectAlerts(service.wait(1_200), [])
  })

  test.each([
    [5, 6],
    [60, 6],
    [300, 35],
    [3_600, 190],
  ])('fire for a job that is due every %i s and fails while it moves, within %i min', (seconds, minutes) => {
    const run = (outcome: string) => (one: Service) =>
      one
        .wait(seconds / 5)
        .count(outcome)
        .wait(seconds * 0.8)
    const service = new Service(3).repeat(10, run(done)).repeat(minutes, (one) => run(failed)(one).resign().elect())
    expectAlerts(service, [alert('JobFailing')])
    expectAlerts(run(done)(service).wait(90), [], { ever: false })
  })

  test('fire for a failed run of a process that only one scrape has seen', () => {
    expectAlerts(new Service(1).count(failed).wait(15).restart('new instance').elect().wait(180), [alert('JobFailing')])
  })

  test.each([
    ['JobFailing', failed, 1],
    ['CommitUnknown', 'mandate_guarded_writes_total{outcome="commit_unknown"}', 1],
    ['DeadLetters', 'mandate_feed_dead_letters_total{}', 1],
    ['LeaderFailing', threw, 4],
    ['LeaderFlapping', 'mandate_losses_total{reason="fenced"}', 4],
    ['RenewalsLate', 'mandate_late_renewals_total{}', 3],
  ])('fire %s for the first scrape of a new process, and not of an old one', (name, counter, times) => {
    const troubled = (): Service => {
      const service = new Service(1)
      for (let left = times; left > 0; left--) service.count(counter)
      return service
    }
    const expected = name === 'DeadLetters' ? '{alertname="MandateDeadLetters"}' : alert(name)
    expectAlerts(troubled().waitUnseen(45).wait(180), [expected])
    expectAlerts(
      troubled()
        .waitUnseen(4 * 3_600)
        .wait(1_200),
      [],
    )
  })

  test('fire at the first failure of a nightly job', () => {
    expectAlerts(
      new Service(2)
        .wait(60)
        .count(done)
        .wait(4 * 3_600)
        .count(failed)
        .wait(180),
      [alert('JobFailing')],
    )
  })

  test.each([5, 60, 3_600])('are silent for a job that is due every %i s, and fails every second time', (seconds) => {
    const service = new Service(2).wait(30)
    expectAlerts(
      service.repeat(200, (one) => one.count(done).wait(seconds).count(failed).wait(seconds)),
      [],
    )
  })

  test('fire for each required role that no process leads, also without any series', () => {
    const path = projectPath('examples/monitoring/required-roles.yml')
    const service = new Service(5, 'copier').wait(60).deploy('new instance', false).wait(300)
    expectAlerts(service, [alert('RoleVacant', 'control-plane')], { path, ever: true })
    service.isInElection = false
    expectAlerts(service.wait(240), [alert('RoleVacant', 'control-plane'), alert('RoleVacant', 'copier')], { path })
  })
})
