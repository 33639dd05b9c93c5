# Three candidates over three servers of your own: change names and addresses. The password is a Secret that you make first:
#   kubectl create secret generic quorate --from-literal=password=…
# Installations that share the servers and the name of the election have one leader together, in whatever namespace.
voters:
  - {name: a, url: "redis://redis-a:6379"}
  - {name: b, url: "redis://redis-b:6379"}
  - {name: c, url: "redis://redis-c:6379"}
auth: {username: quorate, existingSecret: quorate}
