//go:build unix && !linux

package audience

import "os"

// The ACLs of other systems are not read.

func readACL(string, int) []aclEntry { return nil }

func removeACL(*os.File) bool { return true }
