// Package dicom lets package infer read DICOM files. Import it for that effect alone, like image/png:
//
//	import _ "convoy/data/dicom"
//
// It is apart because it adds some megabytes to a program. Packages data and train read DICOM without it.
package dicom

import _ "convoy/internal/data/dicomfile" // registers itself
