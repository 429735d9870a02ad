/**
 * Reads the files of the page when the console starts. Only the files in this list are served.
 *
 * The files are not compiled: the browser gets them as they are in `page/`. `npm run build` copies that folder.
 */
import { readFileSync } from 'node:fs'

export interface PageFile {
  readonly contentType: string
  readonly body: Buffer
}

const javascript = 'text/javascript; charset=utf-8'
const names: Readonly<Record<string, string>> = {
  'index.html': 'text/html; charset=utf-8',
  'console.css': 'text/css; charset=utf-8',
  'icon.svg': 'image/svg+xml',
  'announcer.js': javascript,
  'commands.js': javascript,
  'findings.js': javascript,
  'fleet-page.js': javascript,
  'fleet-tables.js': javascript,
  'fleets.js': javascript,
  'main.js': javascript,
  'members.js': javascript,
  'model.js': javascript,
  'overview.js': javascript,
  'patch.js': javascript,
  'role-page.js': javascript,
  'runs.js': javascript,
  'stuck-queues.js': javascript,
  'table.js': javascript,
  'text.js': javascript,
}

/** The files by the path under which they are asked for. */
export function pageFiles(): ReadonlyMap<string, PageFile> {
  return new Map(
    Object.entries(names).map(([name, contentType]) => [
      name === 'index.html' ? '/' : `/${name}`,
      { contentType, body: readFileSync(new URL(`./page/${name}`, import.meta.url)) },
    ]),
  )
}
