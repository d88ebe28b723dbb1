package faults_test

import (
	"fmt"

	"github.com/fencepost-sim/fencepost/faults"
)

// Parse fills in the fields that a line omits.
func ExampleParse() {
	plan, err := faults.Parse("fault lose-reply point=driver.insert")
	if err != nil {
		panic(err)
	}
	fmt.Print(plan)
	// Output: fault lose-reply process=any point=driver.insert position=unanswered occurrence=1
}
