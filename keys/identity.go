// Package keys authenticates a cluster's processes and users with mutual TLS.
//
// A cluster has one Authority of its own, which signs a certificate for each coordinator, worker
// and person. The certificate has a name and a role, but no address, so machines can move. A
// process opens its folder as a Ring, and speaks TLS 1.3 with certificates on both sides.
//
// The authority can stay offline. Coordinators renew certificates with a second key, the
// renewer. A renewal counts only together with the authority's original for the same name, role
// and public key. So a stolen renewer creates no identity, and the revocation of an original
// ends all its renewals.
//
// A cluster that takes tokens has the authority's Issuer. A newcomer then makes its own private
// key as an Applicant, and gets a certificate for it. In such a cluster a stolen coordinator's key
// is as bad as a stolen authority: its holder can ask for tokens of every role, and can join Raft,
// whose log has the Issuer. Only a new authority locks that holder out.
//
// A cluster on loopback that was given no key uses the authority of the Account that runs it.
package keys

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"convoy/internal/lists"
)

// Variable is the environment variable that names a key's folder.
const Variable = "CONVOY_TLS"

// InsecureVariable is the environment variable that lets servers and clients work without keys.
const InsecureVariable = "CONVOY_INSECURE"

// Role says what a key may do. docs/reference/security.md lists the calls of each.
type Role string

// The roles.
const (
	Coordinator Role = "coordinator"
	Worker      Role = "worker"
	User        Role = "user"
	Admin       Role = "admin"
)

// Roles returns all roles.
func Roles() []Role { return []Role{Coordinator, Worker, User, Admin} }

func anyOf(roles []Role) string {
	return strings.Join(lists.Map(roles, func(r Role) string { return string(r) }), " or ")
}

// Identity is the holder of a key.
type Identity struct {
	Role Role
	Name string
}

// String returns the role and the name, "" for the zero value.
func (id Identity) String() string { return strings.TrimSpace(string(id.Role) + " " + id.Name) }

// Covers reports whether a worker with this key may call itself id: the key's name, or that
// name with a hyphen and more. That lets many workers share one key.
func (id Identity) Covers(worker string) bool {
	return worker == id.Name || strings.HasPrefix(worker, id.Name+"-")
}

// Works reports whether this key may run a worker with an ID. A coordinator's key may run workers
// whose IDs begin with its name and a hyphen.
func (id Identity) Works(worker string) bool {
	return id.Covers(worker) && (id.Role == Worker || id.Role == Coordinator && worker != id.Name)
}

// Collides reports whether two keys have the same name, or a process with one of them could take
// the name of a process with the other.
func (id Identity) Collides(o Identity) bool {
	return id.Name == o.Name || id.couldPassFor(o) || o.couldPassFor(id)
}

// couldPassFor reports whether a worker with this key could send in another process's name.
func (id Identity) couldPassFor(o Identity) bool {
	return id.Role == Worker && (o.Role == Worker || o.Role == Coordinator) && id.Covers(o.Name)
}

// MaxName is the length of the longest name.
const MaxName = 32

var namePattern = regexp.MustCompile(`^[a-z0-9][a-z0-9_-]{0,31}$`)

// processNamePattern also matches every ID of a coordinator or a worker, which a key from LocalKey has
// as its name.
var processNamePattern = regexp.MustCompile(`^[A-Za-z0-9_-]{1,64}$`)

// wellFormed reports whether a certificate may have this identity.
func (id Identity) wellFormed() bool {
	return slices.Contains(Roles(), id.Role) && processNamePattern.MatchString(id.Name)
}

var notInName = regexp.MustCompile(`[^a-z0-9]+`)

// NameFrom turns the name of a machine or a user into that of a key. It has no hyphen, because a
// worker's key node would cover node-1.
func NameFrom(name string) string {
	name = strings.Trim(notInName.ReplaceAllString(strings.ToLower(name), "_"), "_")
	return cmp.Or(name[:min(len(name), MaxName)], "unnamed")
}

// Check returns an error unless a key can be made for id.
func (id Identity) Check() error {
	if !slices.Contains(Roles(), id.Role) {
		return fmt.Errorf("role %.40q: want coordinator, worker, user or admin", id.Role)
	}
	if !namePattern.MatchString(id.Name) {
		return fmt.Errorf("name %.40q: want 1 to 32 lower-case letters, digits, - and _, with a letter or digit first", id.Name)
	}
	return nil
}

func identityOf(c *x509.Certificate) Identity {
	return Identity{Role(strings.Join(c.Subject.OrganizationalUnit, " ")), c.Subject.CommonName}
}
