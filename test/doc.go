// Package test has no code. Its folders hold the tests of the whole product, and the helpers that tests
// of several packages share. They are not public packages, and can change at any time.
package test
