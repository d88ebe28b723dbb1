package simos

// Culprit says where the kernel has seen a violation, so that nobody has to parse its text.
type Culprit struct {
	Host string
	Site string // the file and line of the user's code, if it is known
	// InTest says that the line is a test's. Test is the test or subtest that was running it.
	InTest bool
	Test   string
	Lock   string // see Wait
	Caller string // see finding.Violation
}

// report calls Panic, Deadlock or their like, which find the culprit in Kernel.Culprit.
func (p *Process) report(to func(what string), stack []uintptr, what string) {
	p.kernel.Culprit = p.culprit(stack)
	to(what)
}

func (p *Process) culprit(stack []uintptr) Culprit {
	at := Culprit{Host: p.state.Host}
	if site := callSite(stack); site != unknownLine {
		at.Site, at.InTest = site, Sources(stack)[0].InTest
	}
	return at
}

// reportWait is report for a goroutine that waits for ever.
func (p *Process) reportWait(to func(what string), g goroutine, what string) {
	p.kernel.Culprit = p.culprit(g.Stack)
	p.kernel.Culprit.Test, p.kernel.Culprit.Lock = g.Test, heldLock(g)
	to(what)
}

// callerInCode returns the second line of the user's code in a stack, unless it is a test's.
func callerInCode(stack []uintptr) string {
	if lines := Sources(stack); len(lines) > 1 && !lines[1].InTest {
		return lines[1].String()
	}
	return ""
}
