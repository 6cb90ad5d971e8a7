team: lab
robots:
  r1: {key: Jhp2nCccjdnQKWax7zixnJENU8g9uKud7vrLv1VXicE=}
  r2: {key: AqOxeUb85fLStYB+g+eJbnj6mglvhuEhQxJZASfcMwo=}
window: 20
ranging: {sigma: 0.1}
