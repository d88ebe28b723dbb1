//go:build tidy

package rules

// gRPC's status package moved out of the module google.golang.org/genproto in May 2023. In a module
// that still selects an older version, go mod tidy finds it twice and fails with "ambiguous
// import". This import, which is never compiled, keeps a version from after the move in go.mod.
import _ "google.golang.org/genproto/googleapis/type/date"
