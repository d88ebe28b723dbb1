// The publisher for "simrun table --publisher": it adds FENCEPOST_EVENTS jobs, and exits.
import {Agenda} from 'agenda'
import {MongoBackend} from '@agendajs/mongo-backend'
import {MongoClient} from 'mongodb'

const client = new MongoClient(process.env.FENCEPOST_MONGODB_URI)
const agenda = new Agenda({backend: new MongoBackend({mongo: client.db()})})
await agenda.ready
for (let order = 1; order <= Number(process.env.FENCEPOST_EVENTS); order++) {
  await agenda.now('order.created', {order})
}
await client.close()
