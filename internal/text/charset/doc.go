// Package charset turns the bytes of tables and file names into text. golang.org/x/text does all decoding.
//
// UTF-8 and UTF-16 are recognised (unicode.go). Text in a code page does not name its encoding, and a label
// table has too little text to detect it: ports of ICU's and Mozilla's detectors misread more than 40 % of
// small tables. So such text is read as Windows-1252 unless --encoding names its code page (decoder.go).
// [Decoder.Check] asks for that flag if the resulting class names are not plausible Western text (check.go).
//
// A run's job file records only the value of --encoding. So a change to what the Decoder makes of that value
// would change the digests of stored jobs.
package charset
