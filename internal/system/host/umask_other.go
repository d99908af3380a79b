//go:build !unix

package host

// PrivateFiles does nothing: files inherit the permissions of their folder.
func PrivateFiles() {}
