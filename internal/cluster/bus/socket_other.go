//go:build !unix

package bus

import "net"

// writeNonBlocking writes nothing and returns 0, because non-blocking writes are implemented only for
// Unix. The caller then writes all bytes from a background goroutine.
func writeNonBlocking(net.Conn, []byte) int { return 0 }
