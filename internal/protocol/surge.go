package protocol

// SurgeHeader marks the events by which a workload fills all slots of a topic.
const SurgeHeader = "surge"

// TooFew prefixes the error of a handler of such an event, if some slots stay free.
const TooFew = "too few at once"
