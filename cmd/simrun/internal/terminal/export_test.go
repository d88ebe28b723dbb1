package terminal

import (
	"io"
)

func OfWidth(out io.Writer, width int) *Painter { return &Painter{out: out, width: width} }
