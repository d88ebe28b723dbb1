// Package testmain is empty, and keeps a released import path valid.
//
// Deprecated: its tests are in tests/harness/testmain.
package testmain
