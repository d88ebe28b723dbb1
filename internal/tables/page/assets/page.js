// Time travel: one step is shown at a time, with every document as it was then.
const run = JSON.parse(document.getElementById('data').textContent)
const $ = id => document.getElementById(id)
const text = i => run.texts[i]
const make = (name, properties, ...children) => {
  const element = Object.assign(document.createElement(name), properties)
  element.append(...children)
  return element
}
const seconds = ms => (ms / 1000).toFixed(3) + ' s'

// the index of the last item of a sorted list that is at or before the limit; -1 if there is none
const lastUntil = (list, limit, of) => {
  let low = 0, high = list.length
  while (low < high) {
    const middle = (low + high) >> 1
    if (of(list[middle]) <= limit) low = middle + 1
    else high = middle
  }
  return low - 1
}

const events = run.events.map(([step, time, process, point, about, words, matters, line], index) =>
  ({ index, step, time, process, point, about, words, matters, line }))

// the view state, all of which is kept in the URL
const place = { step: run.first, event: '', process: '', point: '', all: false }
const readAddress = () => {
  const said = new URLSearchParams(location.hash.slice(1))
  if (said.has('step')) place.step = Math.min(run.steps, Math.max(0, Number(said.get('step')) || 0))
  for (const filter of ['event', 'process', 'point']) if (said.has(filter)) place[filter] = said.get(filter)
  if (said.has('all')) place.all = said.get('all') === '1'
}
const writeAddress = () => {
  const said = new URLSearchParams({ step: place.step })
  for (const filter of ['event', 'process', 'point']) if (place[filter]) said.set(filter, place[filter])
  if (place.all) said.set('all', '1')
  history.replaceState(null, '', '#' + said)
}

// the event list is virtualized: only visible rows exist
const rowHeight = 26
const list = $('list'), rows = list.firstElementChild
let shown = []
const filter = () => {
  shown = events.filter(e => (place.all || e.matters) &&
    (!place.event || text(e.about) === place.event) &&
    (!place.process || run.processes[e.process] === place.process) &&
    (!place.point || text(e.point) === place.point))
  rows.style.height = shown.length * rowHeight + 'px'
  $('count').textContent = shown.length + (shown.length === 1 ? ' event' : ' events')
}
const row = (e, i) => {
  const link = make('a', { href: '#step=' + e.step, title: text(e.words) + (e.line ? ' – ' + text(e.line) : '') },
    make('time', { textContent: seconds(e.time) }), make('b', { textContent: run.processes[e.process] }), make('span', { textContent: text(e.words) }))
  const item = make('li', {}, link)
  item.style.top = i * rowHeight + 'px'
  item.ariaSetSize = shown.length
  item.ariaPosInSet = i + 1
  item.classList.toggle('minor', !e.matters)
  item.classList.toggle('trouble', text(e.words).startsWith('✗'))
  item.classList.toggle('later', e.step > place.step)
  item.classList.toggle('here', e.step === place.step)
  return item
}
const drawRows = () => {
  const first = Math.max(0, Math.floor(list.scrollTop / rowHeight) - 5)
  const last = Math.min(shown.length, first + Math.ceil(list.clientHeight / rowHeight) + 10)
  rows.replaceChildren(...shown.slice(first, last).map((e, i) => row(e, first + i)))
}
const follow = () => {
  const top = lastUntil(shown, place.step, e => e.step) * rowHeight
  const high = list.scrollTop + rowHeight, low = list.scrollTop + list.clientHeight / 2
  if (top < high || top > low) list.scrollTop = top - list.clientHeight / 4
}

// expand the deltas of each document into full versions
const documents = run.documents.map(d => {
  let fields = new Map()
  const versions = d.v.map(([event, ...changes]) => {
    const before = fields
    fields = changes.length ? new Map(before) : new Map()
    const changed = new Map()
    for (let i = 0; i < changes.length; i += 2) {
      changed.set(changes[i], before.get(changes[i]))
      if (changes[i + 1] < 0) fields.delete(changes[i])
      else fields.set(changes[i], changes[i + 1])
    }
    return { event: events[event], fields, changed, gone: !changes.length }
  })
  return { name: text(d.k), collection: text(d.c), about: d.e, versions, drawn: null }
})
const writes = documents.flatMap(d => d.versions.map(v => ({ d, v }))).sort((a, b) => a.v.event.index - b.v.event.index)
const collections = [...new Set(documents.map(d => d.collection))].sort()
const shortName = name => name.slice(name.lastIndexOf('.') + 1)

const card = (d, version, fresh) => {
  const fields = make('dl', { className: 'fields' })
  for (const [name, value] of version.fields) {
    if (text(name) === '_id') continue
    const said = make('dd', { textContent: text(value), title: run.ids[text(value)] ?? '' })
    if (fresh && version.changed.has(name)) said.className = 'new'
    fields.append(make('div', {}, make('dt', { textContent: text(name) }), said))
  }
  return make('div', { className: 'document' + (fresh ? ' fresh' : '') }, make('h4', {}, d.name, make('small', { textContent: run.ids[d.name] ?? '' })), fields)
}
// show the most recently changed documents, unless the reader asks for all
const mostDocuments = 12
const whole = new Set()
const drawDocuments = latest => {
  const parts = []
  for (const collection of collections) {
    const here = []
    for (const d of documents) {
      if (d.collection !== collection || place.event && d.about && text(d.about) !== place.event) continue
      const version = d.versions[lastUntil(d.versions, place.step, v => v.event.step)]
      if (version && !version.gone) here.push({ d, version })
    }
    if (!here.length) continue
    const left = whole.has(collection) ? 0 : here.length - mostDocuments
    let some = here
    if (left > 0) {
      const newest = new Set([...here].sort((a, b) => b.version.event.index - a.version.event.index).slice(0, mostDocuments))
      some = here.filter(one => newest.has(one))
    }
    parts.push(make('h3', { textContent: `${shortName(collection)} (${here.length})` }))
    for (const { d, version } of some) {
      const fresh = latest?.v.event.step === version.event.step
      if (d.drawn?.version !== version || d.drawn.fresh !== fresh) d.drawn = { version, fresh, element: card(d, version, fresh) }
      parts.push(d.drawn.element)
    }
    if (left > 0) {
      const all = () => {
        whole.add(collection)
        go(place.step)
      }
      parts.push(make('button', { textContent: `${left} more, which changed earlier`, onclick: all }))
    }
  }
  $('documents').replaceChildren(...parts)
}

// the changes and the author of the latest write up to the step
const drawChange = latest => {
  if (!latest) return $('changed').replaceChildren(make('h3', { textContent: 'No document has been written yet' }))
  const { event } = latest.v
  const parts = [make('h3', { textContent: event.step === place.step ? 'Just changed' : `Changed last, at step ${event.step}` })]
  let at = latest.at
  while (at > 0 && writes[at - 1].v.event.step === event.step) at--
  for (; at <= latest.at; at++) {
    const { d, v } = writes[at], fields = make('dl', { className: 'fields' })
    for (const [name, before] of v.changed) {
      if (text(name) === '_id') continue
      const after = v.fields.get(name)
      const said = make('dd', {})
      if (before !== undefined) said.append(make('del', { textContent: text(before) }), ' → ')
      said.append(after === undefined ? 'nothing' : make('span', { className: 'new', textContent: text(after) }))
      fields.append(make('div', {}, make('dt', { textContent: text(name) }), said))
    }
    parts.push(make('div', { className: 'document' }, make('h4', { textContent: `${shortName(d.collection)}: ${d.name}${v.gone ? ' is gone' : ''}` }), fields))
  }
  let issued = event.index
  while (issued >= 0 && !(events[issued].line && events[issued].process === event.process && events[issued].point === event.point)) issued--
  const by = [run.processes[event.process], text(event.point), text(events[issued]?.line ?? 0)]
  parts.push(make('p', { textContent: by.filter(Boolean).join(', ') }))
  $('changed').replaceChildren(...parts)
}

const lanes = document.querySelector('.lanes'), time = document.querySelector('.time')
const placeOf = step => {
  const i = lastUntil(run.places, step, p => p[0])
  const before = run.places[Math.max(0, i)], after = run.places[i + 1]
  if (!after || before[0] === step) return before[1]
  return before[1] + (after[1] - before[1]) * (step - before[0]) / (after[0] - before[0])
}

const drawStep = () => {
  $('step').value = place.step
  $('head').hidden = false
  $('head').style.left = placeOf(place.step) + '%'
  const view = lanes.parentElement, left = time.offsetLeft + placeOf(place.step) / 100 * time.offsetWidth
  if (left < view.scrollLeft + time.offsetLeft || left > view.scrollLeft + view.clientWidth) view.scrollLeft = left - view.clientWidth / 2
  const until = lastUntil(events, place.step, e => e.step)
  let event = events[Math.max(0, until)]
  for (let i = until; i >= 0 && events[i].step === place.step; i--) {
    if (events[i].matters > event.matters || events[i].step === place.step && text(events[i].words).startsWith('✗ FAULT')) event = events[i]
  }
  const words = make('b', { textContent: `${run.processes[event.process]} ` })
  $('now').replaceChildren(make('span', { textContent: `step ${place.step} of ${run.steps}, ${seconds(event.time)}: ` }), words, text(event.words))
  $('step').ariaValueText = $('now').textContent
  const at = lastUntil(writes, place.step, w => w.v.event.step)
  const latest = at < 0 ? null : { ...writes[at], at }
  drawChange(latest)
  drawDocuments(latest)
}

let waiting = false
const go = (step, alsoFilters) => {
  place.step = Math.min(run.steps, Math.max(0, step))
  if (alsoFilters) filter()
  if (waiting) return
  waiting = true
  requestAnimationFrame(() => {
    waiting = false
    drawStep()
    follow()
    drawRows()
    later()
  })
}
// browsers rate-limit URL changes
let timer
const later = () => {
  clearTimeout(timer)
  timer = setTimeout(writeAddress, 150)
}
const jump = direction => {
  const matters = shown.filter(e => e.matters)
  const next = direction > 0 ? matters.find(e => e.step > place.step) : matters.findLast(e => e.step < place.step)
  if (next) go(next.step)
}

for (const [id, values] of [
  ['event', new Set(events.map(e => text(e.about)))],
  ['process', new Set(run.processes)],
  ['point', new Set(events.map(e => text(e.point)).sort())],
]) {
  values.delete('')
  $(id).append(...[...values].map(value => make('option', { value, textContent: value })))
  $(id).addEventListener('change', () => {
    place[id] = $(id).value
    go(place.step, true)
  })
}
const showFilters = () => {
  for (const id of ['event', 'process', 'point']) {
    $(id).value = place[id]
    place[id] = $(id).value // empty if there is no such option
  }
  $('all').checked = place.all
}
$('all').addEventListener('change', () => {
  place.all = $('all').checked
  go(place.step, true)
})
$('step').addEventListener('input', () => go(Number($('step').value)))
$('before').addEventListener('click', () => jump(-1))
$('after').addEventListener('click', () => jump(1))
list.addEventListener('scroll', drawRows)
addEventListener('resize', drawRows)
addEventListener('hashchange', () => {
  readAddress()
  showFilters()
  go(place.step, true)
})
addEventListener('click', click => {
  const link = click.target.closest('a[href^="#step="]')
  if (!link || click.ctrlKey || click.metaKey) return
  click.preventDefault()
  go(Number(link.hash.slice('#step='.length)))
})
document.querySelector('a[href="#again"]').addEventListener('click', () => {
  $('again').parentElement.open = true
})
addEventListener('keydown', key => {
  if (key.target.matches('select, input') && !(key.shiftKey && key.target === $('step')) || key.ctrlKey || key.metaKey || key.altKey) return
  const direction = { ArrowLeft: -1, ArrowRight: 1 }[key.key]
  if (!direction) return
  key.preventDefault()
  if (key.shiftKey) jump(direction)
  else go(place.step + direction)
})

// pressing or dragging between the marks of the lanes seeks to that time
const scrub = pointer => {
  const box = time.getBoundingClientRect()
  const percent = 100 * (pointer.clientX - box.left) / box.width
  const i = lastUntil(run.places, percent, p => p[1])
  go(run.places[Math.max(0, i)][0])
}
lanes.addEventListener('pointerdown', pointer => {
  if (pointer.button || pointer.target.closest('a, h3')) return
  scrub(pointer)
  const stop = new AbortController()
  addEventListener('pointermove', scrub, { signal: stop.signal })
  for (const end of ['pointerup', 'pointercancel']) addEventListener(end, () => stop.abort(), { once: true })
})

// hide time labels that would overlap
const thin = () => {
  let right = -Infinity
  for (const label of time.querySelectorAll('span')) {
    label.style.visibility = ''
    const box = label.getBoundingClientRect()
    if (box.left < right + 4) label.style.visibility = 'hidden'
    else right = box.right
  }
}
addEventListener('resize', thin)

// for printing, render the listed events and expand collapsed sections
const mostPrinted = 500
addEventListener('beforeprint', () => {
  rows.replaceChildren(...shown.slice(0, mostPrinted).map(row))
  for (const details of document.querySelectorAll('details')) details.open = true
})
addEventListener('afterprint', drawRows)

$('travel').hidden = false
readAddress()
showFilters()
filter()
thin()
drawStep()
follow()
drawRows()
document.body.dataset.ready = 'yes'
