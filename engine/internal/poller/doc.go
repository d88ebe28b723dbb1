// Package poller is the loop that finds work. It scans for new events, runs package discovery
// against the database, and starts maintenance. One task per process does that, so an idle process
// costs the same whatever its number of workers.
//
// # The audit
//
// An event that becomes visible behind the cursor needs a new stamp. If its publisher has died and
// its notification is lost, nobody gives it one. So an audit trails the cursor by a longer window,
// and creates the deliveries that are missing. It does not restamp the event, which would make it
// new to every group. Its position is stored with the subscription, so it reads two index keys for
// each event, whatever the size of the fleet. It has a task of its own, and takes a topic's
// discovery lease only when it has an event to deliver.
//
// A delivery can also be missing because it has expired. One rule tells the two apart: the audit
// delivers an event only if its first stamp is later than the audit's start under the current
// policy, and less than half of that policy's retention behind cluster time. Such an event has
// never had a delivery:
//
//  1. The collector deletes the delivery of a stored event only once the cursor has passed that,
//     and it reads the policy with the cursor. The policy was stored before the event's first
//     stamp, so no earlier retention applies.
//  2. Under this policy, no delivery goes before the first stamp plus half of the retention,
//     whatever the clock that has dated its end. See lifecycle.Policy.AuditDeadline.
//  3. The collector has read a cluster time after that deadline. So has a TTL index, whose deletion
//     raises cluster time to its clock. Cluster time never goes back, so while it is before the
//     deadline, nothing was deleted.
//  4. The audit finds the delivery missing, and only then reads the policy and cluster time. So no
//     later retention applies either.
//  5. It holds the discovery lease from before that query, and the database refuses its write after
//     the lease. No other replica can create the delivery and let it expire in between.
//
// Pulse counts an expiry only from the delivery's end. That satisfies step 2 unless cluster time is
// ahead of the primary's clock by half of the retention. As a precaution, the audit also leaves an
// event that is too old by its publisher's clock. That clock can therefore withhold a delivery, but
// never justify one.
package poller
