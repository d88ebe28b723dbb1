package testing

import "runtime"

func init() { runtime.SimTestBinary = Testing() }
