package faultspec

import "strings"

// Services is the host of the servers that a test starts itself.
const Services = "localhost"

// Peers returns the names in the value of peers=, which commas and slashes separate.
func Peers(value string) []string {
	return strings.FieldsFunc(value, func(r rune) bool { return r == ',' || r == '/' })
}

// Groups returns the groups in a value such as a,b/c,d.
func Groups(value string) (groups [][]string) {
	for group := range strings.SplitSeq(value, "/") {
		groups = append(groups, Peers(group))
	}
	return groups
}
