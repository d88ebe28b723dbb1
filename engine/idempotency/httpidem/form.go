package httpidem

import (
	"fmt"
	"io"
	"maps"
	"mime/multipart"
	"net/http"
	"net/url"
	"slices"

	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
)

// hashParsedForm fingerprints a form that outer middleware, such as a CSRF check, has parsed. The
// body is consumed by then, and the handler takes its input from the parsed form.
func (b *requestBody) hashParsedForm(r *http.Request) error {
	var files map[string][]*multipart.FileHeader
	switch {
	case b.mediaType == "multipart/form-data" && r.MultipartForm != nil && r.PostForm != nil:
		files = r.MultipartForm.File
	case b.mediaType == "application/x-www-form-urlencoded" && len(r.PostForm) > 0 && b.rest != nil:
	default: // not parsed, or readBody has covered it
		return nil
	}
	digest := b.newHash(formLabel)
	fmt.Fprintf(digest, "%q", r.PostForm.Encode())
	for _, field := range slices.Sorted(maps.Keys(files)) {
		for _, file := range files[field] {
			fmt.Fprintf(digest, "%q%q%d:", field, url.Values(file.Header).Encode(), file.Size)
			if err := copyUpload(digest, file); err != nil {
				return fmt.Errorf("httpidem: reading the upload %q: %w", field, err)
			}
		}
	}
	b.form = claims.Fingerprint(fmt.Sprintf("%s:%x", formLabel, digest.Sum(nil)))
	return nil
}

func copyUpload(to io.Writer, upload *multipart.FileHeader) error {
	file, err := upload.Open()
	if err != nil {
		return err
	}
	defer file.Close()
	_, err = io.Copy(to, file)
	return err
}
