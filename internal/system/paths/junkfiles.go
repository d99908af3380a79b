package paths

import (
	"slices"
	"strings"
)

// This file recognises junk files: the hidden and system files among a user's images.

// names lists, in lower case, the files and folders that operating
// systems, network disks, synchronisation and other tools create next to a
// user's files.
var names = []string{
	// Windows
	"thumbs.db", "thumbs.db:encryptable", "ehthumbs.db", "ehthumbs_vista.db", "desktop.ini", "$recycle.bin",
	"recycler", "recycled", "system volume information", "found.000", "found.001", "found.002", "autorun.inf", "$windows.~bt",
	// macOS
	"__macosx", "icon\r", "network trash folder", "temporary items", "thevolumesettingsfolder", "_ds_store",
	// Linux, and network disks of Synology, QNAP and others
	"lost+found", "@eadir", "#recycle", "#snapshot", "@recycle", "@recently-snapshot", "@tmp", "@__thumb", "@sharebin", "@synoresource", "~snapshot",
	// synchronisation
	"onedrivetemp", "_gsdata_", "_vti_cnf",
	// images and cameras
	"picasa.ini", "zbthumbnail.info", "canonmsc",
	// notebooks and programs
	"__pycache__", "node_modules", "cvs", "paxheader", "paxheaders",
}

// `model predict --sort-into` makes these folders for the images that it gives no class.
const (
	UnfamiliarFolder = "convoy-unfamiliar"
	NoLabelFolder    = "convoy-no-label"
)

// SetApartFolders lists those folders. A data set skips them with a note. They are not junk: commands that
// need no labels read them.
var SetApartFolders = []string{UnfamiliarFolder, NoLabelFolder}

// scrapEndings lists the endings of incomplete files and of editors' backups.
var scrapEndings = []string{"~", ".part", ".partial", ".crdownload", ".download", ".tmp", ".temp"}

// IsJunk reports whether a file or folder with this name cannot be an
// intended part of a data set. Names that start with a dot are hidden.
func IsJunk(name string, isFolder bool) bool {
	small := strings.ToLower(name)
	return strings.HasPrefix(small, ".") || strings.HasPrefix(small, "~$") || slices.Contains(names, small) ||
		!isFolder && slices.ContainsFunc(scrapEndings, func(end string) bool { return strings.HasSuffix(small, end) })
}
