package mocks

import (
	"reflect"
	"testing"

	"go.uber.org/mock/gomock"

	"example.com/runners/count"
)

// mockJob calls its controller as the code of mockgen does.
type mockJob struct{ controller *gomock.Controller }

func (m *mockJob) Do() { m.controller.Call(m, "Do") }

func (m *mockJob) expectDo() { m.controller.RecordCallWithMethodType(m, "Do", reflect.TypeOf(m.Do)) }

func TestMocks(t *testing.T) {
	job := &mockJob{gomock.NewController(t)}
	job.expectDo()
	count.Run(job.Do)
}
