// Package released holds the tests that compare this checkout with the released
// commits: what they offered keeps working, and what they stored opens. They build
// the released programs, so they run only with the build tag released: make released.
package released
