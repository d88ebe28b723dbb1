package matchers

import (
	"testing"

	"github.com/onsi/gomega"

	"example.com/runners/count"
)

func TestMatchers(t *testing.T) {
	g := gomega.NewWithT(t)
	t.Log("starting")
	g.Expect(count.Jobs()).To(gomega.Equal(1))
}
