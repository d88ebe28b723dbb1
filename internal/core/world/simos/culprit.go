package simos

// Culprit says where the kernel has seen a violation, so that nobody has to parse its text.
type Culprit struct {
	Host string
	Site string // the file and line of the user's code, if it is known
}

// report calls Panic, Deadlock or their like, which find the culprit in Kernel.Culprit.
func (p *Process) report(to func(what string), stack []uintptr, what string) {
	p.kernel.Culprit = Culprit{Host: p.state.Host}
	if site := callSite(stack); site != unknownLine {
		p.kernel.Culprit.Site = site
	}
	to(what)
}
