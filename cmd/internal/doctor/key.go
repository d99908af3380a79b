package doctor

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"convoy/internal/system/platform"
	"convoy/keys"
)

// rejoin is the remedy for a key that came from a token.
const rejoin = "join again with a token from `coordinator token create`"

// Key checks a key's folder for a process. Without a role in want, any role is right. The name
// matters only for a coordinator, and "" accepts any. The ring is nil if the folder cannot be read.
func Key(dir string, want keys.Identity, fromToken bool) (*keys.Ring, []Finding) {
	other := "give --tls the folder that `coordinator keys add` made for this process"
	if fromToken {
		other = rejoin
	}
	ring, err := keys.Open(dir)
	if err != nil {
		return nil, []Finding{found("key", "%v", err).is(Problem, other)}
	}
	self := ring.Self()
	f := found("key", "%v, valid until %s", self, ring.Expires().Local().Format(time.DateTime))
	switch err := ring.Valid(cmp.Or(want.Role, self.Role)); {
	case err != nil && self.Role == keys.Coordinator && time.Now().After(ring.Expires()):
		f = f.is(Warning, "it has expired: start the coordinator, which renews it")
	case err != nil:
		f = found("key", "%v", err).is(Problem, other+", and check this machine's date")
	case self.Role == keys.Coordinator && want.Name != "" && self.Name != want.Name:
		f = f.is(Problem, "this is coordinator "+want.Name+": correct --id, or "+other)
	case ring.Due():
		f = f.is(Warning, "it is due for renewal: use it with the cluster before it expires")
	}
	all := append([]Finding{f}, modes(dir)...)
	if err := withFile(dir, func(*os.File) error { return nil }); err != nil {
		all = append(all, found("key", "renewals cannot be saved in %s: %v", dir, cause(err)).is(Warning, "let this user write the folder, or replace the key before it expires"))
	}
	return ring, all
}

// modes finds private keys that all users may read or change. A group's rights are intended.
func modes(dir string) (all []Finding) {
	if runtime.GOOS == "windows" { // its rights are not in the mode
		return nil
	}
	names, _ := fs.Glob(os.DirFS(dir), "*.pem") // the pattern is valid
	for _, name := range names {
		path := filepath.Join(dir, name)
		if info, err := os.Stat(path); err == nil && name != keys.RevokedFile && info.Mode()&0o006 != 0 {
			all = append(all, found("key", "%s has mode %04o, which admits all users", path, uint32(info.Mode().Perm())).is(Warning, "run `"+platform.Command("chmod", "600", path)+"`"))
		}
	}
	return all
}
