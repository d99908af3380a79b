// Package codepage reads tables and file names that are not Unicode. golang.org/x/text does all decoding.
//
// Such text does not name its encoding, and a label table has too little text to detect it: ports of ICU's and
// Mozilla's detectors misread more than 40 % of small tables. So the text is read as Western unless --encoding names
// its code page (decoder.go). [Decoder.Check] asks for that flag if the resulting class names are not plausible
// (check.go).
//
// The package is apart from charset, because infer links that one, and the East Asian code pages take 0.6 MB.
//
// A run's job file records only the value of --encoding. So a change to what the Decoder makes of that value
// would change the digests of stored jobs.
package codepage
