// Package servicetest runs an application under faults, and lists every way in which its work can
// end. It needs no invariant: it compares what each run leaves behind with what runs without faults
// leave.
//
//	func TestMain(m *testing.M) { simtest.Main(m) }
//
//	func TestPayment(t *testing.T) {
//		server := simpostgres.Start(t, simpostgres.Options{Schema: schema})
//		servicetest.Check(t, simtest.Options{}, func(w *simtest.World) servicetest.Service {
//			env := []string{"DATABASE_URL=" + server.In(w).URL()}
//			return servicetest.Service{
//				Programs: map[string]simtest.Program{
//					"api":    {Package: "shop/cmd/api", Env: env},
//					"worker": {Package: "shop/cmd/worker", Env: env},
//				},
//				Requests: []servicetest.Request{servicetest.Post("http://api:8080/orders/7/pay", `{"amount": 10}`)},
//				Hosts:    []string{"bank.example", "mail.example"},
//				Recovery: time.Minute,
//			}
//		})
//	}
//
// In place of Requests, Service.Flow takes ordinary client code, whose requests may use earlier
// answers.
//
// [CheckEndpoint] is for a service whose requests have an ID that shows in their effect. It makes
// up new requests, so it can also tell whether each replica still works after a fault, and which
// repeats no store of keys could prevent.
//
// # Outcomes
//
// An outcome is how a settled run differs from its reference, and the cause of that: no fault, a
// shutdown, a slow call, a failed call, a call whose result is unknown, an outage, a lost
// notification, clock skew or a crash. A finding groups the outcomes of one bug, and is named after
// the step and the effect with which they begin.
//
// The state has the rows and the schema of PostgreSQL, MySQL and SQLite, the documents of
// MongoDB, the keys of Redis, the records of Kafka, the files, the mails, the calls to outside
// hosts, and whether each request was accepted. Memory and headers are not part of it. If stored
// data cannot be compared, the test names it, and passes only in part unless it ignores that data.
//
// The references are runs without faults that send each request once, to one replica of each
// program. Requests have one for each order, and a run is compared with those that its client has
// not ruled out by waiting for an answer. Further runs vary the random numbers, the clock and the
// schedule, one at a time. They show which words of the state are IDs, which are times, and which a
// race decides.
//
// A run has settled when its faults are over, and nothing has changed for Recovery. It waits three
// times as long before it reports an outcome that is not approved.
//
// A run begins at midnight UTC, so "ten minutes ago" is yesterday in the reference, and can be
// today in a run that a fault has delayed.
//
// An outcome has no exact numbers, counts or free text, so one more retry makes no new one. If you
// approve that a number is higher, that covers every higher number.
//
// # What is compared
//
//   - Schemas: columns, indexes and constraints. If those match, then also every other object in
//     PostgreSQL's catalogue, with its owner, privileges and comment, and its roles and large
//     objects. A rare kind, such as a cast or a composite type, counts only by its name. A sequence
//     must not fall behind its column, unless it does so in the reference. MySQL's table options,
//     views, triggers, routines and events count, and the options of MongoDB's collections.
//     SQLite's user_version counts, but not a full-text index with external content.
//   - Kafka: the key, value and headers of each record, and the order of those with one key. In a
//     topic with transactions, a stored offset counts as an ID.
//   - Redis: a key with a TTL of over an hour, and its expiry, unless a read or a miss fills it. A
//     TTL with jitter cannot be compared, and is named like redis:session:*.expiry.
//   - Files: a text of up to 64 KB with its IDs and times masked, and any other file by its digest.
//     A file is not compared if no reference ends with one of its pattern, or if a run without
//     faults renames or removes it. A file that stays open for appending, such as a ledger, is
//     compared unless its first line begins with a time or has a log level. A file that a run
//     without faults opens with O_RDWR and then locks, resizes or writes out of sequence marks its
//     folder as a database, which is not compared.
//   - JSON arrays: their order, if all references agree on it. An empty one is not null.
//   - Outside calls: a call may move its credentials from a header into its body, as x/oauth2 does
//     after a refusal.
//   - Random values and times: one that a step replaces, such as a password's hash, must not keep
//     its old value. Whether the new one is right shows only if the flow uses it. IDs of at least
//     five characters must be distinct if they are in every reference.
//   - References: an ID or a file name in a record or an answer must refer to something that is
//     stored. An ID in an answer cannot be compared if it is stored nowhere after a retry, since
//     the record may have the ID of another try.
//   - Answers: their first 256 KB, in which words with digits are masked unless the body is JSON.
//     The answers to reads count only in races, in deploys and with Service.Caches. An error that a
//     retry overcomes counts if it still comes 90 s after a failed call. After a fault, a field is
//     wrong if it is gone or empty, or if its number has changed by more than tries or time
//     explain. In a late answer, only a fall to 0 shows that. Any other change cannot be compared,
//     nor can the rest of an answer that has other words, another flag or another status.
//
// A count that has risen by one for each further try cannot be compared if the step adds its record
// or changes other fields of it, and writes to that table more than once. Nor can a field of such a
// record that is empty or 0 in the reference, and that a failed try fills in. Under an idempotency
// key, a repeated row is minor if a plain repeat adds it while it skips other work, as with a log
// of requests.
//
// In the row "without a retry", no table may end with fewer records, and no file with fewer bytes,
// than it has both before and after the step. Nor may an earlier record get the time, the flag or
// the status that the step sets in it, while the records that it adds to that table are missing.
//
// A restart of idle programs that only adds records is a minor finding. It is important if it
// deletes data, or overwrites what Setup or a step has written.
//
// A step with a body, except of gRPC, Connect or the type application/proto, gets a run in which
// the connection breaks in the middle of that body. No record or file may then look complete with
// only a part of the content. No chunked body is cut, and reading or closing a plain file never
// fails. Unless the body is JSON, protobuf or a URL-encoded form, the client also sends it again in
// full, after which no row may be missing or newly doubled.
//
// # Races
//
// Two requests race only if a client can send the second without the answer to the first. Otherwise
// the second races with the first one's background work. A job that a request starts also races
// with a poll, in its first pass. A request is held at its calls, before the mutex, channel and
// atomic operations in your code, and until a lease of 2 s to Recovery that it has taken expires.
// Harm that the delay does without the rival is not reported as a race: it fails the test only for
// two consecutive steps, and -v lists it otherwise. Requests gets no races with another user, past
// a lease or in memory. A request needs an answer if it uses a random value from it, or is refused
// when it is sent first.
//
// A sequential order may omit a refused request that has left nothing behind, if its status is 408,
// 409, 425 or 429, or one that some order gives it. As HTTP allows, two equal DELETEs or PUTs may
// both succeed, a retried DELETE may get 404 or 410, and a retried PUT 412. A late copy of either
// is sent only if it has an idempotency key. Two requests that only ensure that a record exists may
// both get the first one's answer, so refuse with a status where the second must lose. If two
// orders end differently, -v prints "the order matters".
//
// A derived rival changes one record, and keeps the step's headers apart from an idempotency key.
// It races only if the application accepts it in place of the step. With Cookie or Authorization it
// is called "a variant of itself". A step without a body, a query or a header of its own needs no
// rival but its copy. A race with another user ends the flow, so later assertions do not run. A
// request that joins its rival's work, as with singleflight, can look like a lost update. A race is
// only minor if its loser just raises a counter, or gets a new answer such as "already running".
//
// # Rollouts
//
// Both versions get today's dependencies and today's copy of the files that git ignores, but an old
// program's working directory lacks those files. A submodule whose old commit is missing is today's
// too. The old packages have other import paths, so use gob.RegisterName in place of gob.Register.
// A program from outside the repository is not restarted.
//
// If the two versions add different records to a table, a deploy must leave each record that both
// have, and no more records than their union. A second copy of a record is a finding, even if a
// migration has added it. A deploy during a step must end like a deploy just before or just after
// it. WellBehaved's checks of locks, deadlocks and statuses do not apply to a deploy.
//
// Side by side, the version that has served a step is suspended until the step's background work is
// done, so that the other version takes its jobs. Programs call the old replica of another program,
// and a worker that blocks on its queue may take a job before the other version meets it. A program
// that writes files gets no second replica, here or in the row "across replicas". If Migrate runs
// on its disk, no program gets one.
//
// # The approved file
//
// A known line covers all bugs of its name, whereas approve lines tell them apart by their harm.
// "in: POST /join" does not cover "in: POST /join with another user". A line for a delay also
// covers a bug that does the same harm in a run that late. In SQLite, a line for a crash covers
// disk errors too. The table has one seed, so another seed or an edit can show an approved outcome
// under a new cause.
//
// "approve plain repeats" covers only the doubled work, and not a half-written first try or a late
// copy that undoes a later step. "in: STEP" restricts it to one step. An idempotency key is a
// header or a field that is named like Idempotency-Key. The approval of a column, an index or a
// constraint that a migration loses also covers the triggers and other objects lost in that run.
//
// An ignore line can rename a finding. The lines above it still match the earlier name, which is
// why a new one goes last. If the file records a bug, -simtest.finding tries the faults of all
// steps, unless you add -simtest.step.
//
// # Sizes
//
//   - A step has at most 32 derived rivals. It may race with the step before it, and a flow gets at
//     most 16 further races between its steps.
//   - Races with derived rivals, past a lease and in memory get about a fifth as many runs as the
//     rest of the table, or 60 if that is more.
//   - A loop gets faults in its first 7 iterations and its last, or its first 63 and its last for
//     files.
//   - The client reads each answer to its end, within its timeout. An endless stream or a WebSocket
//     needs a client of your own, whose requests are no steps.
//   - With a Recovery of two minutes or more, runs skip the time in which programs only poll.
//     Heartbeats prevent that, since they write.
//   - A store with over 100,000 records is refused, and an SQLite file with that many is skipped.
package servicetest
