version: 6
robots: [r1, r2]
start:
  r1: [1.328454151268113, 3.7318015769654607, 2.5669564071915727]
  r2: [6.432531107483276, 1.414663134992671, 1.847385823146582]
start_stamp: 0.0
motion: {linear_scale: 1.0, angular_scale: 1.0}
ranging: {offset: 0.0}
radio: {rssi_at_1m_dbm: -40.0, path_loss_exponent: 3.0, sigma_db: 2.0, reciprocity: 0.0}
