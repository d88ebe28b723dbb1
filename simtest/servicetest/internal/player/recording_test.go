package player

import (
	"bytes"
	"errors"
	"mime/multipart"
	"net/http"
	"testing"
	"testing/fstest"
)

func TestFormsThatDifferOnlyInTheirBoundaryAreOneRequest(t *testing.T) {
	upload := func(r *recording, name string) error {
		var body bytes.Buffer
		form := multipart.NewWriter(&body)
		err := errors.Join(form.WriteField("name", name), form.Close())
		_, postErr := (&http.Client{Transport: r}).Post("http://api/upload", form.FormDataContentType(), &body)
		return errors.Join(err, postErr)
	}
	first := &recording{network: http.NewFileTransportFS(fstest.MapFS{}), hosts: noHosts{}, answers: new([]recordedAnswer)}
	if err := upload(first, "ada"); err != nil {
		t.Fatal(err)
	}
	later := &recording{hosts: noHosts{}, answers: first.answers}
	if other, same := upload(later, "bob"), upload(later, "ada"); !errors.Is(other, errNotRecorded) || same != nil {
		t.Error(other, same)
	}
}

type noHosts struct{}

func (noHosts) countEffects() int { return 0 }
func (noHosts) showEffects(int)   {}
