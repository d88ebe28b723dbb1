package live

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"
)

const (
	pollInterval = 100 * time.Millisecond
	// LogInterval separates the lines of progress in a log.
	LogInterval = time.Minute
	// maxStatus keeps the line from wrapping, after which it could not be erased.
	maxStatus = 79
)

// Screen shows what tests print. It is safe for concurrent use.
type Screen struct {
	out        io.Writer
	isTerminal bool
	began      time.Time

	mutex sync.Mutex
	// shown is the length of the status on a terminal, and logged is when a log last got one.
	shown  int
	logged time.Time
	// hasHeard says that the build is over, since something has been printed.
	hasHeard bool
}

// NewScreen takes standard error.
func NewScreen(out io.Writer) *Screen {
	return &Screen{out: out, isTerminal: isTerminal(out), began: time.Now(), logged: time.Now()}
}

func isTerminal(out io.Writer) bool {
	file, ok := out.(*os.File)
	if !ok {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0 && os.Getenv("TERM") != "dumb"
}

// Follow shows the lines of a growing file. stop returns once it has shown the last of them.
func (s *Screen) Follow(file io.Reader) (stop func()) {
	ending := make(chan struct{})
	var following sync.WaitGroup
	following.Go(func() {
		lines := bufio.NewReader(file)
		var partial string
		for isLast := false; !isLast; {
			select {
			case <-ending:
				isLast = true
			case <-time.After(pollInterval):
			}
			partial = s.showNew(lines, partial)
		}
	})
	return func() {
		close(ending)
		following.Wait()
		s.replace("")
	}
}

// showNew returns the start of a line that is still being written.
func (s *Screen) showNew(lines *bufio.Reader, partial string) string {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if waited := time.Since(s.began).Truncate(time.Second); !s.hasHeard && waited > time.Second {
		s.replace(fmt.Sprintf("building and testing for %v; the first build takes minutes", waited))
	}
	for {
		text, err := lines.ReadString('\n')
		if err != nil {
			return partial + text
		}
		s.show(partial + strings.TrimSuffix(text, "\n"))
		partial = ""
	}
}

func (s *Screen) show(line string) {
	s.hasHeard = true
	switch status, isStatus := strings.CutPrefix(line, statusMark); {
	case !isStatus:
		s.replace("")
		fmt.Fprintln(s.out, line)
	case s.isTerminal:
		s.replace(status)
	case status != "" && time.Since(s.logged) >= LogInterval:
		s.logged = time.Now()
		fmt.Fprintln(s.out, status)
	}
}

// replace uses no escape sequence, since not every console has those.
func (s *Screen) replace(status string) {
	if !s.isTerminal || s.shown+len(status) == 0 {
		return
	}
	status = fmt.Sprintf("%.*s", maxStatus, status)
	fmt.Fprintf(s.out, "\r%*s\r%s", s.shown, "", status)
	s.shown = len(status)
}

// Beside returns a writer that takes turns with the screen, and erases its status first.
func (s *Screen) Beside(out io.Writer) io.Writer {
	if _, isFile := out.(*os.File); isFile && !s.isTerminal { // a child then needs no pipe
		return out
	}
	return beside{s, out}
}

type beside struct {
	screen *Screen
	out    io.Writer
}

func (b beside) Write(data []byte) (int, error) {
	b.screen.mutex.Lock()
	defer b.screen.mutex.Unlock()
	b.screen.hasHeard = true
	b.screen.replace("")
	return b.out.Write(data)
}
