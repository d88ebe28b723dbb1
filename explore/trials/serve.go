package trials

import (
	"encoding/json"
	"errors"
	"io"

	"github.com/fencepost-sim/fencepost/internal/mutation/rewrite"
)

// Question asks a process that serves trials for one.
type Question struct {
	Trial
	Hashed bool // the hash is wanted, and the signs
}

// Answer is what it says of it.
type Answer struct {
	Trial     Trial  // with the base that was found
	Violation string // the first; "" if there is none
	Hash      string // of the journal
	Steps     int
	Marks     []int    // statements that ran, if the process watches them
	Signs     []string // what tells the run from others, if Hashed
}

// Serve runs the trials that it is asked for, until there are no more questions. Its first answer
// is to no question: it says what ran before.
func Serve(questions io.Reader, answers io.Writer) error {
	in, out, bench := json.NewDecoder(questions), json.NewEncoder(answers), Bench{}
	if err := out.Encode(Answer{Marks: rewrite.Marked()}); err != nil {
		return err
	}
	for {
		var asked Question
		if err := in.Decode(&asked); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		verdict, err := bench.Run(asked.Trial)
		if err != nil {
			return err
		}
		answer := Answer{Trial: verdict.Trial, Steps: verdict.Run.Journal.Steps(), Marks: rewrite.Marked()}
		if len(verdict.Violations) > 0 {
			answer.Violation = verdict.Violations[0]
		}
		if asked.Hashed {
			answer.Hash, answer.Signs = verdict.Run.Journal.Hash(), signs(verdict.Run.Journal)
		}
		verdict.Run.Journal.Recycle()
		if err := out.Encode(answer); err != nil {
			return err
		}
	}
}
