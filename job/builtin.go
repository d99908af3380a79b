package job

// This file names the data set that needs no files, for packages that must not link package data.

// BuiltinDataSet is that set's name.
const BuiltinDataSet = "digits"
