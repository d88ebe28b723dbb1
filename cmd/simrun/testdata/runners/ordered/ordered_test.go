package ordered

import (
	"testing"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"example.com/runners/count"
)

func TestOrdered(t *testing.T) {
	RegisterFailHandler(Fail)
	RunSpecs(t, "Ordered")
}

var _ = Describe("Jobs", Ordered, func() {
	var jobs int
	It("runs a job", func() { jobs = count.Jobs() })
	It("has counted it", func() {
		Expect(jobs).To(Equal(1))
	})
})
