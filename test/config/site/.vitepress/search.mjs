/** How the search ranks sections. VitePress sends each function to the browser as text, so it can use nothing outside itself. */
export const miniSearch = {
  // An error code such as COMMIT_UNKNOWN is one word.
  options: { tokenize: (text) => text.split(/[^\p{L}\p{N}_]+/u) },
  searchOptions: {
    combineWith: 'AND',
    // With the default weights, a heading with "leases" beats a text with `leaseMs`, and "crontab" beats "cron".
    weights: { fuzzy: 0.05, prefix: 0.15 },
    boostDocument: (id, _term, { titles }) => {
      if (/\/(CHANGELOG|docs\/(api|internals)\/|golden-vectors\/|test\/)|\/docs\/#/.test(id)) return 0.2
      if (id.includes('/coming-from')) return 0.7
      const isStartOfPage = titles.length === 0
      return (id.includes('/guides/') ? 1.3 : 1) * (isStartOfPage ? 1.5 : 1)
    },
  },
}
