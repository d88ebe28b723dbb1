package suites

import (
	"testing"

	"github.com/stretchr/testify/suite"

	"example.com/runners/count"
)

type jobSuite struct{ suite.Suite }

func TestSuite(t *testing.T) { suite.Run(t, &jobSuite{}) }

func (s *jobSuite) TestNothing() { s.Equal(1, 1) }

func (s *jobSuite) TestJobs() { s.Require().Equal(1, count.Jobs()) }
