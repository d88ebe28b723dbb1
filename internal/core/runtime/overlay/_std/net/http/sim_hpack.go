package http

import "golang.org/x/net/http2/hpack"

// SimHeaderDecoder lends the standard library's copy of HPACK to the simulation, which then forces
// no version of x/net on a program. It returns the decoder of one direction of a connection.
func (HTTP2Config) SimHeaderDecoder() func(block []byte) (map[string]string, error) {
	const initialTable, largestTable = 4096, 1 << 20
	decoder := hpack.NewDecoder(initialTable, nil)
	decoder.SetAllowedMaxDynamicTableSize(largestTable)
	return func(block []byte) (map[string]string, error) {
		fields, err := decoder.DecodeFull(block)
		header := map[string]string{}
		for _, field := range fields {
			header[field.Name] = field.Value
		}
		return header, err
	}
}
