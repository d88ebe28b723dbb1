// A program whose storage is in C. It reports how often it has started.
package main

/*
#include <stdio.h>

static long addStart(const char *path) {
	FILE *file = fopen(path, "a");
	if (file == NULL) return 0;
	long starts = fputc('.', file) == EOF ? 0 : ftell(file);
	fclose(file);
	return starts;
}
*/
import "C"

import (
	"fmt"
	"net/http"
	"os"
)

func main() {
	os.WriteFile("pid", []byte("1"), 0o600) // gives the search a power loss to inject
	http.Get(fmt.Sprint("http://log.example/", C.addStart(C.CString(os.Args[1]))))
}
