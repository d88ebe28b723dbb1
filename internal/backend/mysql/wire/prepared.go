package wire

import "slices"

// Prepared has what it takes to decode the parameters of a prepared statement.
type Prepared struct {
	ID         uint32
	parameters []Column
	long       []int // the parameters that have been sent ahead
}

// ParsePrepared reads the answer to a Prepare.
func ParsePrepared(data []byte) (*Prepared, error) {
	r, err := (&reader{data: data}).next()
	if err != nil {
		return nil, err
	}
	r.bytes(1)
	id := uint32(r.fixed(4))
	r.bytes(2) // the count of columns
	return &Prepared{ID: id, parameters: make([]Column, r.fixed(2))}, nil
}

// StatementID returns the prepared statement that the body of a request names.
func StatementID(body []byte) uint32 { return uint32((&reader{data: body[1:]}).fixed(4)) }

// OpensCursor reports whether the body of an Execute asks for a cursor.
func OpensCursor(body []byte) bool { return len(body) > 5 && body[5]&7 != 0 }

// NoteLongData takes the body of a SendLongData.
func (p *Prepared) NoteLongData(body []byte) {
	r := reader{data: body}
	r.bytes(5)
	p.long = append(p.long, int(r.fixed(2)))
}

// Bind returns the parameters in the body of an Execute.
func (p *Prepared) Bind(body []byte) []Value {
	r := reader{data: body}
	r.bytes(10) // the command, the ID, the flags and the count of iterations
	nulls := r.bytes(uint64(len(p.parameters)+7) / 8)
	if hasTypes := r.fixed(1) != 0; hasTypes {
		for i := range p.parameters {
			p.parameters[i] = Column{code: byte(r.fixed(1)), isUnsigned: r.fixed(1) != 0}
		}
	}
	values := r.binaryValues(p.parameters, func(i int) bool { return hasBit(nulls, i) || slices.Contains(p.long, i) })
	for _, i := range p.long {
		if i < len(values) {
			values[i] = Value{Text, "…"}
		}
	}
	p.long = nil
	return values
}
