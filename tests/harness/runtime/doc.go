// Package runtime holds bugs in everyday Go, each as a faulty and a fixed twin, and the tests of
// what the deterministic runtime simulates. It is the harness's own; users want [simtest].
package runtime
