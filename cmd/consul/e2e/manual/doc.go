// Package manual tests the examples of the README and the guides. It runs them in order, as printed, and compares the output that
// they show. Each page gets its own shell, directory and network namespace, on a host named alder.
//
// A page uses these code blocks:
//
//   - A console block is run. "$ " starts a command, and the lines up to the next command are its output, in which "…" stands for any
//     text. A command without output must succeed. A command that ends in "&" keeps running, and must print the lines shown.
//   - In a console block, the line "^C" interrupts the latest command that is still running. That command must succeed,
//     and its output must end with the lines shown. "^C in the second terminal" interrupts the command before that one, and the
//     latest must then end by itself with the lines shown.
//   - A block that follows a sentence ending in a file name and a colon, such as "Save this as `web.hcl`:", is written to that file.
//   - An sh block is not run. Its section must say why: <!-- not run: needs several machines -->.
//   - Any other block is an illustration. Indented blocks are not allowed.
//
// Four more comments control the test:
//
//   - <!-- after: PAGE --> runs the examples of another page first.
//   - <!-- interrupt --> is a "^C" whose output the page does not show.
//   - <!-- other terminal --> keeps the commands of the next block running, as if they ended in "&".
//   - <!-- waits: dig, kv get --> repeats the next block's commands that contain one of these parts until their result is right. It is
//     for results that take a moment, such as an agent's start or a proxy's new configuration. All other commands run once, and so
//     do all commands of the README and of getting started.
//
// The guide to other programs needs those programs, so TestIntegrations runs it instead, between two pages in testdata.
// TestFirstAgent and its neighbours use the same shell to start agents without address flags on different kinds of hosts.
package manual
