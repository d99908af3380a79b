//go:build !unix

package bus

import "net"

// writeNow writes nothing, because any write may wait on this system.
func writeNow(net.Conn, []byte) int { return 0 }
