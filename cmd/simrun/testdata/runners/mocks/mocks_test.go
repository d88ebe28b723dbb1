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

func TestMocks(t *testing.T) {
	job := &mockJob{gomock.NewController(t)}
	job.controller.RecordCallWithMethodType(job, "Do", reflect.TypeOf(job.Do))
	count.Run(job.Do)
}
