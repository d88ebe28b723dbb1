package sizes

import "slices"

// Name identifies the size of one loop or queue. Two loops have two names even if they share their
// usual size, so that the sweep must cross both. Saved runs record the names: do not change one.
type Name string

// The sizes of publishing and discovery.
var (
	PublishBatch   = define("publish-batch")
	ScanPage       = define("scan-page")
	ScanTopics     = define("scan-topics")
	RescanPage     = define("rescan-page")
	StragglerBatch = define("straggler-batch")
	NoticeQueue    = define("notice-queue")
	SeenEvents     = define("seen-events")
	Announcements  = define("announcements")
	DeliveryBatch  = define("delivery-batch")
	OrderKeyPage   = define("order-key-page")
	AuditPage      = define("audit-page")
	AuditBatch     = define("audit-batch")
)

// The sizes of execution.
var (
	KnownAttempts   = define("known-attempts")
	RetryTimers     = define("retry-timers")
	CandidatePage   = define("candidate-page")
	WorkerBatch     = define("worker-batch")
	PrefetchWindow  = define("prefetch-window")
	CompletionQueue = define("completion-queue")
	CompletionBatch = define("completion-batch")
)

// The sizes of maintenance.
var (
	ReconcilePage = define("reconcile-page")
	ReconcilePass = define("reconcile-pass")
	RecentChanges = define("recent-changes")
	RecentTopics  = define("recent-topics")
	ReapBatch     = define("reap-batch")
	LeftoverPage  = define("leftover-page")
	ExpiryPage    = define("expiry-page")
	ProtectPage   = define("protect-page")
	KeyTopics     = define("key-topics")
	CollectPage   = define("collect-page")
)

// The sizes of new subscriptions and of operators.
var (
	ConfirmPage         = define("confirm-page")
	TakeoverPendingPage = define("takeover-pending-page")
	TakeoverEventPage   = define("takeover-event-page")
	RetryBatch          = define("retry-batch")
	RemoveBatch         = define("remove-batch")
	RemoveCopiesBatch   = define("remove-copies-batch")
)

var names []Name

func define(name Name) Name {
	names = append(names, name)
	return name
}

// Names lists all sizes.
func Names() []Name { return slices.Clone(names) }

// Remark is the text of the journal's remark that a task has crossed a size. The remark's detail is
// the Name.
const Remark = "crosses the size"
