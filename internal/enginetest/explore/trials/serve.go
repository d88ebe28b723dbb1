package trials

import (
	"io"

	"github.com/fencepost-sim/fencepost/internal/mutation"
	"github.com/fencepost-sim/fencepost/internal/mutation/rewrite"
)

// Question asks a child process to run a trial.
type Question struct {
	Trial
	Hashed bool // also return Hash and Signs
}

// Answer is the child's reply.
type Answer struct {
	Trial     Trial  // with its Base filled in
	Violation string // the first; "" if there is none
	Hash      string // of the journal
	Steps     int
	Marks     []int    // statements that ran, if the child records coverage
	Signs     []string // the failed steps and injected faults of the run
}

// Serve runs trials until the questions end. Its first answer comes unasked, and lists the
// statements that ran during start-up.
func Serve(questions io.Reader, answers io.Writer) error {
	var bench Bench
	return mutation.Serve(questions, answers, Answer{Marks: rewrite.Marked()}, func(q Question) (Answer, error) {
		verdict, err := bench.Run(q.Trial)
		if err != nil {
			return Answer{}, err
		}
		j := verdict.Run.Journal
		defer j.Recycle()
		answer := Answer{Trial: verdict.Trial, Steps: j.Steps(), Marks: rewrite.Marked()}
		if len(verdict.Violations) > 0 {
			answer.Violation = verdict.Violations[0]
		}
		if q.Hashed {
			answer.Hash, answer.Signs = j.Hash(), signature(j)
		}
		return answer, nil
	})
}
