package traffic

// A try whose connection breaks in the middle of its body.

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"mime"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
)

// ErrCut is the result of such a try.
var ErrCut = errors.New("the connection has broken in the middle of the body")

// ErrPartAccepted is an ErrCut after which the application has answered with a success.
var ErrPartAccepted = fmt.Errorf("%w, and the application has answered with a success", ErrCut)

// SendPart sends the headers and a part of the body, which it takes as a text too. It writes to the
// connection itself, since a transport drops what it has buffered if a body fails.
func SendPart(request *http.Request, body string) error {
	var whole bytes.Buffer
	if err := request.Write(&whole); err != nil {
		return err
	}
	conn, err := new(net.Dialer).DialContext(request.Context(), "tcp", request.URL.Host)
	if err != nil {
		return err
	}
	defer conn.Close()
	withheld := len(body) - middleOf(body, request.Header.Get("Content-Type"))
	if _, err := conn.Write(whole.Bytes()[:max(0, whole.Len()-withheld)]); err != nil {
		return err
	}
	_ = crashtable.Sleep(request.Context(), instant) // the connection breaks either way
	if acceptsPart(conn, request) {
		return ErrPartAccepted
	}
	return ErrCut
}

// acceptsPart ends the body, and reads the answer that no real client would get any more.
func acceptsPart(conn net.Conn, request *http.Request) bool {
	tcp, ok := conn.(interface{ CloseWrite() error })
	if !ok || tcp.CloseWrite() != nil || conn.SetReadDeadline(time.Now().Add(instant/3)) != nil {
		return false
	}
	answer, err := http.ReadResponse(bufio.NewReader(conn), request)
	return err == nil && isSuccess(answer.StatusCode)
}

// middleOf returns an offset in the content of a body, or of its largest part.
func middleOf(body, contentType string) (middle int) {
	_, parameters, _ := mime.ParseMediaType(contentType) // without a type it has no parts
	if parameters["boundary"] == "" {
		return len(body) / 2
	}
	begins, largest := 0, 0
	for part := range strings.SplitAfterSeq(body, "\r\n--"+parameters["boundary"]) {
		_, content, _ := strings.Cut(strings.TrimSuffix(part, "\r\n--"+parameters["boundary"]), "\r\n\r\n")
		if len(content) > largest {
			largest = len(content)
			middle = begins + strings.Index(part, "\r\n\r\n") + len("\r\n\r\n") + len(content)/2
		}
		begins += len(part)
	}
	return middle
}
