/**
 * Draws a bar chart as SVG, on a linear axis that starts at zero.
 *
 * It fits a phone without shrinking. It has its own background, because a page's theme may differ from the system's.
 */
import { readable } from './table.js'

export interface Bar {
  readonly label: string
  readonly value: number
  readonly isOurs: boolean
}

const [width, margin, headHeight, rowHeight] = [340, 12, 66, 36]
const style = `text { font: 13px system-ui, sans-serif; fill: #1b1f24 }
.title { font-weight: 600 } .paper { fill: #f5f6f8 } .ours { fill: #1d56c4 } .other { fill: #7d8792 }
@media (prefers-color-scheme: dark) { text { fill: #e6e9ed } .paper { fill: #24282e } .ours { fill: #8fb8ff } }`

export function chartOf(title: string, caption: string, bars: readonly Bar[]): string {
  const height = headHeight + bars.length * rowHeight - 8
  const longest = Math.max(...bars.map(({ value }) => value)) || 1
  const rows = bars.map(({ label, value, isOurs }, index) => {
    const y = headHeight + index * rowHeight
    const length = (((width - 2 * margin) * value) / longest).toFixed(1)
    return `<text x="${margin}" y="${y}">${escaped(label)}</text>
<text x="${width - margin}" y="${y}" text-anchor="end">${readable(value)}</text>
<rect class="${isOurs ? 'ours' : 'other'}" x="${margin}" y="${y + 5}" width="${length}" height="10"/>`
  })
  return `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}">
<title>${escaped(title)}</title>
<style>${style}</style>
<rect class="paper" width="${width}" height="${height}" rx="8"/>
<text class="title" x="${margin}" y="22">${escaped(title)}</text>
<text x="${margin}" y="40">${escaped(caption)}</text>
${rows.join('\n')}
</svg>
`
}

function escaped(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;')
}
