package workercmd

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"convoy/internal/cluster/machinename"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/bounded"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/keys"
)

// A keyOrigin says whether the name of a worker's key identifies its machine.
type keyOrigin int

const (
	namedKey       keyOrigin = iota // from --tls, or this account's, or none; any number of hosts may have it
	ownTokenKey                     // from a token, and the cluster has named it after this host
	sharedTokenKey                  // from a token of another host, with which this one shares its home folder
)

// openKey returns the key or nil, and chooses a name that it allows. A key of the account gets the worker's name.
func (f *options) openKey(origin keyOrigin, hostName string) (*keys.Ring, error) {
	if f.id == "" && f.security.Dir == "" {
		f.generateID(machinename.Of("", hostName), machinename.Former("", hostName))
	}
	ring, err := f.security.Open(keys.Identity{Role: keys.Worker, Name: f.id}, f.addresses()...)
	if ring == nil {
		return nil, err
	}
	switch key := ring.Self().Name; {
	case f.id == "" && origin == ownTokenKey:
		f.generateID(key, key)
	case f.id == "" && origin == sharedTokenKey:
		f.generateID(machinename.Of(key, hostName), key)
	case f.id == "":
		f.generateID(machinename.Of(key, hostName), machinename.Former(key, hostName))
	case ring.Self().Covers(f.id):
	case origin != namedKey: // the cluster chose the key's name
		f.id = key + "-" + f.id
	default:
		err = failure.Usagef("--id %s: the key allows only %s, and names that begin with %[2]s-", f.id, key)
	}
	return ring, err
}

// generateID names the worker after its machine, and adds the process id and random letters.
// Containers in the host's network share its name, and all are process 1.
func (f *options) generateID(machine, formerName string) {
	f.machine = machine
	if formerName != machine {
		f.formerMachine = formerName
	}
	f.id = machinename.WorkerID(machine, "-"+strconv.Itoa(os.Getpid())+"-"+strings.ToLower(rand.Text()[:4]))
}

// These files lie beside a worker's key from a token.
const (
	ownerFile     = "host"        // has the name of the host that the key's name stands for
	ownerLockFile = "host.lock"   // is locked while a worker of that host runs
	sharedFile    = "host.shared" // exists once two hosts have used the key at the same time
)

// claimKey finds out whether a key from a token is this host's own. Hosts that share a home folder find the same
// key, and must still be different machines. But a host name also changes, as when a container is created again,
// and that machine should keep its name and its drain. So another host name takes the key over, unless two hosts
// have ever used it at the same time. Call release when the worker stops.
func claimKey(dir, hostName string) (origin keyOrigin, release func()) {
	hostName, release = machinename.Canonical(hostName), func() {}
	lock, err := os.OpenFile(filepath.Join(dir, ownerLockFile), os.O_CREATE|os.O_RDWR, 0o600)
	if err == nil {
		release = func() { _ = lock.Close() } // nothing was written
		err = platform.Lock(lock)
	}
	isBusy := errors.Is(err, platform.ErrLocked)
	owner, known := readOwner(dir, isBusy)
	switch shared := filepath.Join(dir, sharedFile); {
	case known && owner == hostName:
	case known && (isBusy || rundir.Exists(shared)):
		release()
		_ = os.WriteFile(shared, nil, 0o600) // without it, the next start may find out again
		return sharedTokenKey, func() {}
	case !isBusy:
		_ = platform.WriteFile(filepath.Join(dir, ownerFile), []byte(hostName), 0o600) // the key works without it
	}
	return ownTokenKey, release
}

// readOwner returns the content of ownerFile. If a worker has just taken the lock, it may not have written
// the file yet, as when a launcher starts all hosts at once. readOwner then waits for a moment.
func readOwner(dir string, isBusy bool) (hostName string, known bool) {
	const patience = 2 * time.Second
	for end := time.Now().Add(patience); ; time.Sleep(patience / 40) {
		content, err := bounded.ReadFile(filepath.Join(dir, ownerFile), bounded.Small)
		if err == nil || !isBusy || time.Now().After(end) {
			return string(content), err == nil
		}
	}
}
