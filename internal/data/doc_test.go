// These tests cover the small packages in this folder.
// They use only exported names, so they share one test program, which saves linking one for each.
package data_test
