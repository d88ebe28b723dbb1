import {connect} from '@orion-js/pulse'

async function open(uri, databaseName, workerCount, historyRetentionMs) {
  const options = {...(workerCount && {workerCount}), ...(historyRetentionMs && {historyRetentionMs})}
  const pulse = connect({connectionString: uri, databaseName, consumerGroup: 'bench', ...options})
  await pulse.awaitConnection()
  const subscription = {offsetReset: 'earliest', ...(workerCount && {maxConcurrency: workerCount})}
  return {
    publish: data => pulse.publish({topic: 'jobs', data}),
    start: handle => pulse.subscribe('jobs', event => handle(event.data), subscription),
  }
}
