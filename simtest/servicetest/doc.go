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
// The state has the rows and the schema of PostgreSQL and SQLite, the documents of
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
// An outcome has no exact numbers, counts or free text, so one more retry makes no new one. If you
// approve that a number is higher, that covers every higher number.
package servicetest
