package calls

// The calls and their values. Saved runs have these words, so add to them and rename none.

import (
	"slices"
	"strings"
)

func param(name, values, draws string) Param { return Param{name, strings.Fields(values), draws} }

var (
	topicParam   = param("topic", "a b", "engine.NewTopic(name) operate.Scope.Topic")
	replicaParam = param("replica", "worker-1 worker-2 shipping successor", "engine.Options.ConsumerGroup engine.SubscribeOptions.Replaces")
	groupParam   = param("group", "billing shipping", "operate.Scope.Group operate.Ref.Group")
	// A target is a delivery in that state. The caller publishes an event for it if there is none.
	targetParam = param("target", "failed failed-twice skipped delayed retrying running succeeded fresh unknown",
		"operate.Ref.EventID operate.Client.Find(eventID)")
	namedParam = param("names-group", "yes no", "operate.Ref.Group")
	fenceParam = param("attempt", "any latest earlier later", "operate.Ref.Attempt")
	// A repetition has the same arguments, and follows a poll later.
	repeatParam = param("repeated", "no yes", "")

	dryRunParam      = param("dry-run", "no yes", "operate.Request.DryRun")
	transactionParam = param("transaction", "none commit abort", "")
	timingParam      = param("timing", "plain immediately on-commit", "operate.Immediately operate.OnCommit")

	scopeParam    = param("scope", "both group topic all", "operate.Filter.Scope")
	containsParam = param("contains", "any upper-case punctuation code absent", "operate.Filter.ErrorContains")
	sinceParam    = param("since", "any an-end", "operate.Filter.Since")
	untilParam    = param("until", "any an-end future", "operate.Filter.Until")
	stateParam    = param("state", "default failed skipped succeeded queued retrying running abandoned pending", "operate.Filter.State")
)

var (
	actionMasks = []string{"dry-run=yes", "transaction=abort", "timing=on-commit transaction=none"}
	targetMasks = slices.Concat(actionMasks, []string{"target=unknown", "attempt=later", "names-group=no"})
	bulkMasks   = slices.Concat(actionMasks, []string{"contains=absent"})
	listMasks   = []string{
		"contains=absent",
		"state=succeeded|queued|running|abandoned|pending contains=upper-case|punctuation|code",
		"state=queued|retrying|running|abandoned|pending since=an-end",
		"state=queued|retrying|running|abandoned|pending until=an-end|future",
	}
)

// Kinds lists every call. The first is "open", which gives all engines of a run their options.
var Kinds = []*Kind{
	{Name: "open", Uses: "engine.Open engine.Engine.Options operate.New", Params: []Param{
		param("prefix", "default shop", "engine.Options.CollectionPrefix operate.Options.CollectionPrefix"),
		param("event-retention", "default forever 24h", "engine.Options.EventRetention"),
		param("history-retention", "default forever 12h", "engine.Options.HistoryRetention"),
		param("poll", "default 2s", "engine.Options.PollInterval"),
		param("lock", "default 9s", "engine.Options.LockTimeout"),
		param("workers", "default 1 2", "engine.Options.Workers"),
		param("streams", "default required disabled", "engine.Options.ChangeStreams"),
		param("discovery-batch", "default 1 2", "engine.Options.DiscoveryBatch"),
		param("reconcile-batch", "default 4", "engine.Options.ReconcileBatch"),
		param("small-sizes", "no yes", ""),
		param("expire-unfinished", "no yes", "engine.Options.ExpireUnfinished"),
	}},
	{Name: "publish", Weight: 12, Uses: "engine.NewTopic engine.Topic.Name engine.Topic.Publish engine.Topic.PublishAll", Params: []Param{
		topicParam,
		param("form", "single split-options batch-of-one batch long-batch one-by-one",
			"engine.Topic.Publish(options) engine.Topic.PublishAll(messages)"),
		param("keys", "none new stored stored-first stored-last all-keyed twice other-topic aborted reused twice-reused",
			"engine.PublishOptions.Key engine.Message.Key"),
		param("transaction", "none commit abort slow", ""),
		param("delay", "none short mixed long negative", "engine.PublishOptions.Delay engine.Message.Delay"),
		param("headers", "none all mixed", "engine.PublishOptions.Headers engine.Message.Headers"),
		param("handler", "succeeds fails-once fails permanent permanent-later retry-after snoozes slow panics",
			"engine.Topic.Publish(data) engine.Message.Data engine.Topic.Subscribe(handler) engine.Permanent engine.Permanent(err) "+
				"engine.RetryAfter engine.RetryAfter(err) engine.RetryAfter(delay) engine.Snooze engine.Snooze(delay)"),
		param("ordering-keys", "none mixed", "engine.PublishOptions.OrderingKey engine.Message.OrderingKey"),
	}, Masks: []string{"transaction=abort"}},
	{Name: "subscribe", Weight: 5, Uses: "engine.Topic.Subscribe engine.Subscription.Options engine.Subscription.Topic engine.Event.ConsumerGroups", Params: []Param{
		replicaParam, topicParam,
		// Drawn options seldom fit a stored policy, so a later call can copy some or all of that.
		param("policy", "drawn compatible stored", ""),
		param("version", "default 1 2", "engine.SubscribeOptions.Version"),
		param("unordered", "no yes by-key", "engine.SubscribeOptions.Unordered engine.SubscribeOptions.OrderByKey"),
		param("offset", "earliest latest default", "engine.SubscribeOptions.OffsetReset"),
		param("delivery", "default at-least-once at-most-once", "engine.SubscribeOptions.Delivery"),
		param("retries", "default none 1", "engine.SubscribeOptions.MaxRetries"),
		param("retry-delay", "default none 4s", "engine.SubscribeOptions.RetryDelay"),
		param("multiplier", "default 1 3", "engine.SubscribeOptions.RetryMultiplier"),
		param("max-delay", "default 5s", "engine.SubscribeOptions.MaxRetryDelay"),
		param("concurrency", "default 1 2", "engine.SubscribeOptions.MaxConcurrency"),
		param("timeout", "default 2s", "engine.SubscribeOptions.Timeout"),
	}, Masks: []string{"delivery=at-most-once retries=1"}},
	{Name: "unsubscribe", Weight: 1, Uses: "engine.Subscription.Unsubscribe", Params: []Param{replicaParam, topicParam}},
	{Name: "close", Weight: 1, Uses: "engine.Engine.Close", Params: []Param{replicaParam, param("patience", "1m 100ms", "")}},
	{Name: "wait", Weight: 2, Params: []Param{param("span", "1s 8s", "")}},
	{Name: "misuse", Weight: 1, Params: []Param{
		param("by", "delay delay-in-batch blank-topic empty-batch no-reason no-operator half-scope unknown-group ordering-key",
			"operate.Request.By operate.Request.Reason operate.Request.Validate"),
	}},

	{Name: "retry", Weight: 5, Uses: "operate.Client.Retry operate.State.Retryable", Params: []Param{
		groupParam, topicParam, targetParam, namedParam, fenceParam, repeatParam, dryRunParam, transactionParam, timingParam,
	}, Masks: targetMasks},
	{Name: "skip", Weight: 5, Uses: "operate.Client.Skip", Params: []Param{
		groupParam, topicParam, targetParam, namedParam, fenceParam, repeatParam, dryRunParam, transactionParam, timingParam,
	}, Masks: targetMasks},
	{Name: "retry-all", Weight: 5, Uses: "operate.Client.RetryAll", Params: []Param{
		groupParam, topicParam, scopeParam, param("state", "default failed skipped", "operate.Filter.State"),
		containsParam, sinceParam, untilParam, dryRunParam, transactionParam, timingParam,
	}, Masks: bulkMasks},
	{Name: "pause", Weight: 2, Uses: "operate.Client.Pause", Params: []Param{
		groupParam, topicParam, dryRunParam, transactionParam, timingParam,
	}, Masks: actionMasks},
	{Name: "resume", Weight: 3, Uses: "operate.Client.Resume", Params: []Param{
		groupParam, topicParam, param("paused-first", "no yes", ""), dryRunParam, transactionParam, timingParam,
	}, Masks: actionMasks},
	{Name: "remove", Weight: 1, Uses: "operate.Client.Remove", Params: []Param{
		groupParam, topicParam, param("paused-first", "no yes", ""), dryRunParam, transactionParam, timingParam,
	}, Masks: actionMasks},

	{Name: "list", Weight: 3, Uses: "operate.Client.List operate.Client.Summarize", Params: []Param{
		groupParam, topicParam, scopeParam, stateParam, containsParam, sinceParam, untilParam,
		param("limit", "default 1 2", "operate.Query.Limit operate.Query.After operate.Query.Filter"),
	}, Masks: listMasks},
	{Name: "show", Weight: 1, Uses: "operate.Client.Show operate.Client.Find", Params: []Param{
		groupParam, topicParam, targetParam, namedParam,
	}},
	{Name: "overview", Weight: 1, Uses: "operate.Client.Overview", Params: []Param{groupParam, topicParam, scopeParam}},
	{Name: "history", Weight: 2, Uses: "engine.Engine.History", Params: []Param{
		param("scope", "all group topic event", "engine.HistoryQuery.ConsumerGroup engine.HistoryQuery.Topic engine.HistoryQuery.EventID"),
		param("status", "default pending success error", "engine.HistoryQuery.Status"),
		param("lock", "default queued active expired", "engine.HistoryQuery.LockState"),
		param("from", "no yes", "engine.HistoryQuery.From"),
		param("to", "no yes", "engine.HistoryQuery.To"),
		param("limit", "default 3", "engine.HistoryQuery.Limit engine.HistoryQuery.After"),
	}},
	{Name: "backlog", Weight: 1, Uses: "engine.Engine.Backlog engine.Engine.Health engine.Engine.Ready", Params: []Param{replicaParam}},
	{Name: "dismiss", Weight: 2, Uses: "operate.Client.Dismiss", Params: []Param{
		groupParam, topicParam, param("target", "failed skipped retrying succeeded unknown", ""), fenceParam, repeatParam,
		dryRunParam, transactionParam,
	}, Masks: []string{"dry-run=yes", "transaction=abort", "target=unknown", "attempt=later"}},
	{Name: "dismiss-all", Weight: 1, Uses: "operate.Client.DismissAll", Params: []Param{
		groupParam, topicParam, scopeParam, containsParam, dryRunParam, transactionParam,
	}, Masks: []string{"dry-run=yes", "transaction=abort", "contains=absent"}},
}
