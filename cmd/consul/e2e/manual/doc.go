// Package manual tests the examples of the README and the guides. It runs them in order, as printed, and compares the output that
// they show. Each page gets its own shell, directory and network namespace, on a host named alder.
//
// A page uses these code blocks:
//
//   - A console block is run. "$ " starts a command, and the lines up to the next command are its output, in which "…" stands for any
//     text. A command without output must succeed. A command that ends in "&" keeps running, and must print the lines shown.
//   - A block that follows a sentence ending in a file name and a colon, such as "Save this as `web.hcl`:", is written to that file.
//   - An sh block is not run. Its section must say why: <!-- not run: needs several machines -->.
//   - Any other block is an illustration. Indented blocks are not allowed.
//
// Two more comments control the test:
//
//   - <!-- after: PAGE --> runs the examples of another page first.
//   - <!-- other terminal --> keeps the commands of the next block running, as if they ended in "&".
//
// The guide to other programs needs those programs, so TestIntegrations runs it instead, between two pages in testdata.
//
// A reader is slower than a test, so a command is repeated for a while until its result is right.
package manual
