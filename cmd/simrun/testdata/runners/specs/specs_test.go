package specs

import (
	"testing"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"example.com/runners/count"
)

func TestSpecs(t *testing.T) {
	RegisterFailHandler(Fail)
	RunSpecs(t, "Specs")
}

var _ = Describe("Jobs", func() {
	It("never fails", func() {
		Expect(1).To(Equal(1))
	})
	It("counts (all) jobs", Label("quick"), func() {
		Expect(count.Jobs()).To(Equal(1))
	})
})
