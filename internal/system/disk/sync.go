package disk

import (
	"convoy/internal/notice"
	"convoy/internal/system/platform"
)

// NoFolderSync is the name of the notice that SyncCaution returns.
const NoFolderSync = "no_folder_sync"

// SyncCaution returns the caution for a command that writes its results into dir, if the file system of
// that folder cannot sync folders. Otherwise it returns an empty list. The folder must exist.
func SyncCaution(dir string) notice.List {
	if !platform.RefusesFolderSync(dir) {
		return nil
	}
	return notice.List{notice.Cautionf(NoFolderSync,
		"the file system of %s cannot flush folders to disk (fsync), so the newest files may be missing after a power cut", platform.Quote(dir)).
		Advise("to avoid that risk, write to a local disk")}
}

// These texts say why a coordinator refuses a data folder on a file system that cannot sync folders.
const (
	UnsyncedLog = "the file system of the data folder cannot flush folders to disk (fsync), so after a power cut a coordinator " +
		"would forget Raft log entries that it has acknowledged, and the cluster could lose committed jobs or steps"
	UnsyncedLogAdvice = "put --store on a local disk, and move an existing folder there"
)
