package faultspec

// How the journal describes a packet of the simulated network.
const (
	// Decoded separates the raw description, by which simultaneous packets are ordered, from what
	// the packet means.
	Decoded = " ≙ "
	// ControlFrames is the meaning of a packet that carries no request and no response.
	ControlFrames = "HTTP/2 control frames"
	// Refused follows the description of a dial in the remark that nothing listens there.
	Refused = " → refused: nothing listens there"
	// Unanswered follows it in the remark that the dial has to wait.
	Unanswered = " → no answer yet"
)
