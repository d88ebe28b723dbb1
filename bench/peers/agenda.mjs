import {Agenda} from 'agenda'
import {MongoBackend} from '@agendajs/mongo-backend'
import {MongoClient} from 'mongodb'

async function open(uri, database, workers) {
  const options = workers && {maxConcurrency: workers, defaultConcurrency: workers}
  const agenda = new Agenda({backend: new MongoBackend({mongo: new MongoClient(uri).db(database)}), ...options})
  await agenda.ready
  return {
    publish: data => agenda.now('jobs', data),
    start: handle => {
      agenda.define('jobs', job => handle(job.attrs.data))
      return agenda.start()
    },
  }
}
