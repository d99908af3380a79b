// Package host creates folders that other users cannot read, and finds out how much memory this
// process can use. It works on Linux, macOS and Windows.
package host
