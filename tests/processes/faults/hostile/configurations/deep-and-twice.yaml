election: orders
election: others
voters: {a: {b: {c: {d: {e: {f: {g: {h: {i: 1}}}}}}}}}
