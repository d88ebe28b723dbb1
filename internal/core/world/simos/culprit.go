package simos

import "slices"

// Culprit says where the kernel has seen a violation, so that nobody has to parse its text.
type Culprit struct {
	Host string
	Site string // the file and line of the user's code, if it is known
	// At is that line, and Also the other one of a data race.
	At, Also Source
	// Stack has the user's lines of the goroutine, from the innermost. It is a pointer, so that
	// culprits stay comparable.
	Stack *[]Source
	// InTest says that the line is a test's. Test is the test or subtest that was running it.
	InTest bool
	Test   string
	Wait   Wait   // for a goroutine that waits for ever, without its stacks
	Caller string // see finding.Violation
	// Explicit says that a panic comes from a panic statement, and is no runtime error.
	Explicit bool
	// ForTest and BlocksCall are as in finding.Violation.
	ForTest, BlocksCall bool
}

// report calls Panic, Deadlock or their like, which find the culprit in Kernel.Culprit.
func (p *Process) report(to func(what string), stack []uintptr, what string) {
	p.kernel.Culprit = p.culprit(stack)
	to(what)
}

func (p *Process) culprit(stack []uintptr) Culprit {
	at := Culprit{Host: p.state.Host}
	if frame, ok := callFrame(stack); ok {
		at.At = SourceOf(frame)
		at.Site = at.At.String()
		at.Stack = new(Sources(stack))
		at.InTest = (*at.Stack)[0].InTest
	}
	return at
}

// reportWait is report for goroutines that wait for ever, of which g stands for all. A test's own
// line may only be waiting for one of the others.
func (p *Process) reportWait(to func(what string), g goroutine, all []goroutine, what string) {
	at := &p.kernel.Culprit
	*at = p.culprit(g.Stack)
	at.Test, at.Wait = g.Test, Wait{Lock: heldLock(g), At: at.Site}
	for _, other := range all {
		if line := p.culprit(other.Stack); at.InTest && mayLeak(other) {
			if at.Wait.At = line.Site; !line.InTest {
				break
			}
		}
	}
	at.InTest = at.InTest || p.state.Test && slices.ContainsFunc(all, waitsInCallback)
	if p.state.Test {
		at.ForTest = at.Wait.Lock == "" && stopsInTestCode(g.Stack)
		at.BlocksCall = blocksACall(all)
	}
	to(what)
}

// waitsInCallback reports whether a test blocks the code under test that has called it.
func waitsInCallback(g goroutine) bool {
	lines := Sources(g.Stack)
	return len(lines) > 0 && lines[0].InTest && slices.ContainsFunc(lines, func(s Source) bool { return s.UnderTest })
}

// callerInCode returns the second line of the user's code in a stack, unless it is a test's.
func callerInCode(stack []uintptr) string {
	if lines := Sources(stack); len(lines) > 1 && !lines[1].InTest {
		return lines[1].String()
	}
	return ""
}
