package keys

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"runtime"
	"time"

	"convoy/internal/system/platform"
)

// ConfigVariable is the environment variable that names the folder for an account's authority, its
// login and its workers' keys.
const ConfigVariable = "CONVOY_CONFIG"

// accountFolder is the folder of an account's authority, within its configuration folder.
const accountFolder = "local"

// Account is a user account of this machine. It has one authority for all its local clusters, which
// are those that listen on loopback and were given no key. Each process of the account reads that
// authority and issues its own key in memory. So these keys are never stored, copied or renewed.
type Account struct {
	// Config is the configuration folder. "" means the operating system's default.
	Config string
}

// ThisAccount returns the account that runs this process.
func ThisAccount() Account { return Account{os.Getenv(ConfigVariable)} }

// ConfigFolder returns a folder within the account's configuration.
func (a Account) ConfigFolder(name string) (string, error) {
	if a.Config != "" {
		return filepath.Join(a.Config, name), nil
	}
	base, err := os.UserConfigDir()
	if u, _ := user.Current(); err != nil && u != nil && u.HomeDir != "" { // a service may lack $HOME, and its owner's shell has it
		base, err = filepath.Join(u.HomeDir, configInHome()), nil
	}
	if err != nil {
		return "", fmt.Errorf("no folder for the key: %w: set %s", err, ConfigVariable)
	}
	return filepath.Join(base, "convoy", name), nil
}

// configInHome returns the default of os.UserConfigDir, relative to the home folder.
func configInHome() string {
	switch runtime.GOOS {
	case "darwin":
		return "Library/Application Support"
	case "windows":
		return "AppData/Roaming"
	}
	return ".config"
}

// authorityFolders returns the possible folders of the authority, the preferred one first. The
// temporary folder serves an account whose home is read-only, or cannot keep secrets.
func (a Account) authorityFolders() (dirs []string) {
	if dir, err := a.ConfigFolder(accountFolder); err == nil {
		dirs = append(dirs, dir)
	}
	if a.Config == "" {
		dirs = append(dirs, platform.UserTempFolder("convoy-keys"))
	}
	return dirs
}

// trusts reports whether a folder exists, and is not one that another account has put in this
// account's way. A folder that the user has named may belong to anyone, such as a service.
func (a Account) trusts(dir string) bool {
	if a.Config == "" {
		return platform.IsOwnFolder(dir)
	}
	_, err := os.Stat(dir)
	return err == nil
}

// ErrNoAccountAuthority means that no server of an account has created its authority yet.
var ErrNoAccountAuthority = errors.New("this account has no keys yet")

// OpenAuthority reads the account's authority, and writes nothing.
func (a Account) OpenAuthority() (*Authority, error) {
	for _, dir := range a.authorityFolders() {
		if !a.trusts(dir) {
			continue
		}
		authority, err := readAuthority(dir)
		if err == nil && time.Now().After(authority.root.Leaf.NotAfter) {
			err = errors.New("they have expired, unless this machine's clock is wrong")
		}
		if err != nil {
			return nil, fmt.Errorf("read this account's keys: %w: remove the folder %s, and restart the account's coordinators and workers, which keep their jobs", err, platform.Quote(dir))
		}
		return authority, nil
	}
	return nil, ErrNoAccountAuthority
}

// Key returns a new key for a process of the account. It creates the authority if there is none.
// Several processes may do that at the same time.
func (a Account) Key(id Identity) (*Ring, error) {
	authority, err := a.OpenAuthority()
	if errors.Is(err, ErrNoAccountAuthority) {
		if err = a.createAuthority(); err == nil {
			authority, err = a.OpenAuthority()
		}
	}
	if err != nil {
		return nil, err
	}
	return authority.LocalKey(id)
}

func (a Account) createAuthority() error {
	var failures []error
	for _, dir := range a.authorityFolders() {
		err := a.initAtomically(dir)
		if err == nil || a.trusts(dir) { // another process may have been faster
			return nil
		}
		failures = append(failures, err)
	}
	return fmt.Errorf("create this account's keys: %w: set %s to a private folder that this user may write, for all of its servers and commands", failures[0], ConfigVariable)
}

// initAtomically creates an authority under another name and renames it. So other processes see a
// complete authority or none, and only the first rename succeeds.
func (a Account) initAtomically(dir string) error {
	if err := os.MkdirAll(filepath.Dir(dir), 0o700); err != nil {
		return err
	}
	temp, err := os.MkdirTemp(filepath.Dir(dir), platform.TempPrefix+"*")
	if err != nil {
		return err
	}
	if _, err = Init(temp); err == nil && !a.trusts(temp) {
		err = fmt.Errorf("%s: %w: its file system ignores owners", filepath.Dir(dir), fs.ErrPermission)
	}
	if err == nil {
		err = os.Rename(temp, dir)
	}
	return errors.Join(err, os.RemoveAll(temp))
}

// LocalKey returns a key that exists only in memory, for a process of the account that has this
// authority. The key lasts as long as the authority.
func (a *Authority) LocalKey(id Identity) (*Ring, error) {
	pair, err := newPair(template(id, AuthorityLifetime), a.root)
	if err != nil {
		return nil, err
	}
	r := newRing("", a.root.Leaf, pair)
	r.accountDir = a.dir
	if id.Role == Coordinator {
		r.renewer = a.renewer
	}
	return r, r.LoadRevocations(a.dir)
}

// IsLocal reports whether this is a key from LocalKey. r may be nil.
func (r *Ring) IsLocal() bool { return r != nil && r.accountDir != "" }

// AccountAdmin returns the identity with which this account's commands call its local clusters.
func AccountAdmin() Identity {
	name := ""
	if u, err := user.Current(); err == nil {
		name = u.Username
	}
	return Identity{Admin, NameFrom(name)}
}

// otherAuthorityAdvice says what to do about a peer whose key is from another authority.
func (r *Ring) otherAuthorityAdvice() string {
	if r.IsLocal() {
		return "join with a token from that cluster's owner, or start all processes as one account and with the same " + ConfigVariable
	}
	return "join with a token of that cluster, or use keys from one `coordinator keys init` everywhere"
}
