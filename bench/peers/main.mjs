// The benchmark appends this to a queue's script, which defines open. It speaks the protocol of
// the consumers in measure.go, or publishes the jobs that each line of its input asks for.
import {createInterface} from 'node:readline'

const [role, database, workers, workMs, historyMs] = process.argv.slice(1)
const queue = await open(process.env.BENCH_MONGODB_URI, database, Number(workers) || undefined, Number(historyMs) || undefined)
const nanoseconds = () => Math.round((performance.timeOrigin + performance.now()) * 1e6)

async function handle(job) {
  console.log(job.number, nanoseconds() - job.sent, process.memoryUsage().heapUsed)
  if (Number(workMs) > 0) await new Promise(resolve => setTimeout(resolve, Math.random() * 2 * workMs))
}

async function publish(first, count) {
  for (let done = 0; done < count; done += 100) {
    const batch = Array.from({length: Math.min(100, count - done)}, (_, i) => first + done + i)
    await Promise.all(batch.map(number => queue.publish({number, sent: nanoseconds()})))
  }
  console.log('published')
}

if (role === 'consume') console.log(0, 0, 0)
for await (const line of createInterface({input: process.stdin})) {
  await (role === 'consume' ? queue.start(handle) : publish(...line.split(' ').map(Number)))
}
process.exit()
