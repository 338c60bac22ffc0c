# For the hosts of the group web.
web:
  vhosts:
    blog.example: the blog
    shop.example: the shop
report:
  at: "03:30"
