// The publisher for "simrun table --publisher": it adds FENCEPOST_EVENTS jobs, and exits.
import {Queue} from 'bullmq'

const queue = new Queue('orders', {connection: {url: process.env.REDIS_URL}})
for (let number = 1; number <= Number(process.env.FENCEPOST_EVENTS); number++) {
  await queue.add('charge', {number, cents: 4200}, {attempts: 3})
}
await queue.close()
