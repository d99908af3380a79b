// Package hosts gives processes on this machine network links of their own, as if each ran on
// a computer of its own.
//
// A host is a Linux network namespace. Its link is a pair of virtual interfaces (veth) that
// ends at a bridge in another namespace, and a token bucket (tbf) limits what it carries in
// each direction. The namespaces have no names, and the machine's own interfaces and addresses
// are not used. So networks cannot collide, and the kernel removes one with the last process
// that uses it, even if that is killed.
package hosts

// Traffic is what a host has sent and received over its link, in bytes.
type Traffic struct {
	Sent, Received uint64
	Headers        uint64 // of Ethernet, IP and TCP, within Sent
}
