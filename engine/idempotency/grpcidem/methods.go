package grpcidem

// A misspelt name in Options.Methods would leave its method unguarded. An interceptor cannot ask
// its server for the registered methods, but generated code lists them in protobuf's global
// registry.

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
)

// verifyMethods refuses a name that is no unary method of its service. It returns the names whose
// service the registry does not have, because that is misspelt or has no generated code.
func verifyMethods(names []string) (unverified []string, err error) {
	for _, name := range names {
		serviceName, methodName, _ := strings.Cut(name[1:], "/")
		found, _ := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(serviceName))
		service, ok := found.(protoreflect.ServiceDescriptor)
		if !ok {
			unverified = append(unverified, name)
			continue
		}
		method := service.Methods().ByName(protoreflect.Name(methodName))
		if method == nil || method.IsStreamingClient() || method.IsStreamingServer() {
			return nil, &idempotency.ConfigurationError{Field: "Options.Methods", Value: name, Allowed: "a unary method of " + serviceName}
		}
	}
	return unverified, nil
}

// isMisspelt reports whether an unverified name probably means the method. Guarding a method by
// mistake only honours its caller's key, while missing one repeats its effect.
func (i *interceptor) isMisspelt(method string) bool {
	if len(i.unverified) == 0 {
		return false
	}
	if known, ok := i.misspelt.Load(method); ok {
		return known.(bool)
	}
	at := slices.IndexFunc(i.unverified, func(name string) bool { return resembles(name, method) })
	if _, known := i.misspelt.LoadOrStore(method, at >= 0); !known && at >= 0 {
		i.guard.Report(fmt.Errorf("grpcidem: %s is guarded, since Options.Methods has the similar name %s; correct that if it is misspelt",
			method, i.unverified[at]))
	}
	return at >= 0
}

// resembles reports whether two full names differ only in their service, or apart from case in one
// stretch of up to two characters.
func resembles(a, b string) bool {
	a, b = strings.ToLower(a), strings.ToLower(b)
	if a[strings.LastIndex(a, "/")+1:] == b[strings.LastIndex(b, "/")+1:] {
		return true
	}
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	return max(len(a), len(b)) <= 2
}
