// Package servicetest tests a service under faults.
package servicetest
