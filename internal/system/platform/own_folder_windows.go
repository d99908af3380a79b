package platform

import "io/fs"

// ownedByThisAccount is always true, because Windows keeps an account's configuration and temporary
// folders in its private profile.
func ownedByThisAccount(fs.FileInfo) bool { return true }
