/** The default theme of VitePress, with Mermaid diagrams. */
import mermaidUrl from '@mermaid-js/tiny/dist/mermaid.tiny.js?url'
import { useData } from 'vitepress'
import DefaultTheme from 'vitepress/theme'
import { h, onMounted, ref, watch } from 'vue'
import './style.css'

/** A diagram shrinks to the width of a phone, so it is drawn narrow to keep its text legible. */
const narrow = {
  sequence: { wrap: true, width: 120, actorMargin: 20, diagramMarginX: 4, mirrorActors: false },
  flowchart: { nodeSpacing: 16, rankSpacing: 32, padding: 8, wrappingWidth: 140 },
}

let loading
let drawn = 0

/** Only a page with a diagram loads Mermaid. This build of it is no module, and sets a global. */
function loadMermaid() {
  loading ??= new Promise((resolve, reject) => {
    const onload = () => resolve(globalThis.mermaid)
    document.head.append(Object.assign(document.createElement('script'), { src: mermaidUrl, onload, onerror: reject }))
  })
  return loading
}

const MermaidDiagram = {
  props: ['source'],
  setup(props) {
    const { isDark } = useData()
    const picture = ref('')
    const draw = async () => {
      const mermaid = await loadMermaid()
      mermaid.initialize({
        startOnLoad: false,
        theme: isDark.value ? 'dark' : 'neutral',
        ...(innerWidth < 640 && narrow),
      })
      picture.value = (await mermaid.render(`diagram-${drawn++}`, decodeURIComponent(props.source))).svg
    }
    onMounted(() => watch([isDark, () => props.source], draw, { immediate: true }))
    return () => h('div', { class: 'diagram', innerHTML: picture.value })
  },
}

export default {
  extends: DefaultTheme,
  enhanceApp: ({ app }) => app.component('MermaidDiagram', MermaidDiagram),
}
