// Package machinename names a worker's machine after its host. Such a name is one token of a NATS subject, so it
// has at most 64 letters, digits, hyphens and underscores. A host name may have dots and other characters, and
// may be longer. Hosts with different names still get different machine names.
package machinename

import (
	"cmp"
	"regexp"
	"strings"

	"convoy/digest"
)

const (
	// maxLength is the limit of bus.CheckName.
	maxLength = 64
	// hashLength is the number of hexadecimal digits that tell apart host names with the same readable part.
	hashLength = 8
	// formerMaxLength is where release 8 cut a name.
	formerMaxLength = 40
)

var otherCharacters = regexp.MustCompile(`[^a-z0-9_-]+`)

// Canonical returns the spelling by which host names are compared. As in the DNS, letter case and a final dot do
// not matter.
func Canonical(host string) string { return strings.TrimSuffix(strings.ToLower(host), ".") }

// Of returns the name of a host's machine. key is "", or the name of a key that several hosts may share, with
// which the name must begin. A host name that fits stays as it is. Any other is reduced to what fits, and
// gets a hash of the whole host name.
func Of(key, host string) string {
	host = Canonical(cmp.Or(host, "worker"))
	name := withKey(key, cmp.Or(readable(host), "worker"))
	if name == withKey(key, host) && len(name) <= maxLength {
		return name
	}
	return name[:min(len(name), maxLength-1-hashLength)] + "-" + digest.Of([]byte(host)).String()[:hashLength]
}

// Former is Of as release 8 computed it. Stored drains have such names.
func Former(key, host string) string {
	name := withKey(key, readable(strings.ToLower(cmp.Or(host, "worker"))))
	return name[:min(len(name), formerMaxLength)]
}

func readable(host string) string {
	return strings.Trim(otherCharacters.ReplaceAllString(host, "-"), "-")
}

func withKey(key, name string) string {
	if key == "" {
		return name
	}
	return key + "-" + name
}

// WorkerID returns a machine's name with a suffix. If that is too long, it drops the middle of the name. The
// beginning has the key's name, and the end usually tells the hosts of one pool apart.
func WorkerID(machine, suffix string) string {
	if excess := len(machine) + len(suffix) - maxLength; excess > 0 {
		end := len(machine) - hashLength
		machine = machine[:end-excess] + machine[end:]
	}
	return machine + suffix
}
