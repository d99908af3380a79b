// Package host creates folders that other users cannot read, identifies this host, and finds
// out how much memory this process can use. It works on Linux, macOS and Windows.
package host
